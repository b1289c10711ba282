//! Kinds of nodes, their connections and their failures.

mod long_outage;
mod outage_logs;
mod planned_failover;
mod several_addresses;
mod slow_lookup;
mod twemproxy;
