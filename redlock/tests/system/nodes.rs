//! Kinds of nodes, their connections and their failures.

mod host_names;
mod long_outage;
mod outage_logs;
mod planned_failover;
mod replaced_cluster;
mod several_addresses;
mod slow_lookup;
mod twemproxy;
