//! Kinds of nodes, their connections and their failures.

mod conformance;
mod defaults;
mod overload;
mod quarantine;
mod simulated;
mod slow_nodes;
mod wrong_address;
