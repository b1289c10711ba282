//! Kinds of nodes, their connections and their failures.

mod agreement;
mod conformance;
mod full_nodes;
mod logins;
