//! The command `redlock` as a process: its exit status and its output.

mod cron;
mod documents;
mod inspect;
mod preflight;
mod process_tree;
mod release;
mod run;
mod secrets;
mod signals;
