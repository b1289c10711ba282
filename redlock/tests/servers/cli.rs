//! The command `redlock` as a process: its exit status and its output.

mod cron;
mod crontab;
mod data;
mod documents;
mod eviction;
mod failovers;
mod first_contact;
mod hung_nodes;
mod inspect;
mod list_and_watch;
mod losses;
mod lost_keys;
mod max_ttl;
mod obstacles;
mod outputs;
mod preflight;
mod process_tree;
mod release;
mod run;
mod secrets;
mod signals;
mod slots;
mod starting;
mod tls;
mod topologies;
mod users_and_servers;
