//! The command `redlock` as a process: its exit status and its output.

mod outages;
