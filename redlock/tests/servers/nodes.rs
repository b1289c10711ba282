//! Kinds of nodes, their connections and their failures.

mod access;
mod agreement;
mod backlog;
mod changing;
mod cluster;
mod conformance;
mod connection_loss;
mod crypto_provider;
mod duplicates;
mod managed_services;
mod max_ttl;
mod missing_commands;
mod mixed_calls;
mod outage;
mod partial_answers;
mod quarantine;
mod recipes;
mod refusals;
mod replicas;
mod scripts;
mod sentinel;
mod setups;
mod silent_connections;
mod slow_connections;
mod tls;
mod topologies;
