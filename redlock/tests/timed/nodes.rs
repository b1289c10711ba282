//! Kinds of nodes, their connections and their failures.

mod outage;
mod refusals;
mod slow_nodes;
mod spares;
