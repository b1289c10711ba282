//! The script that applies every operation. One call can carry any sequence of operations, because
//! the overhead of a call costs a node more than most operations do.

use std::sync::LazyLock;

use redis::{Arg, Cmd};

use crate::protocol::resource::MAX_TTL_KEY;

/// The script for most calls.
pub(super) static PLAIN_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(&plain_source()));

/// The script that also enforces the restart guard of a shard.
pub(super) static SHARD_SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(&shard_source()));

/// A script, with the hash it is called by.
pub(super) struct Script {
    /// The source without its comments and its indentation.
    minified: String,
    pub(super) hash: String,
}

impl Script {
    fn new(source: &str) -> Self {
        let minified = without_comments(source);
        let hash = redis::Script::new(&minified).get_hash().to_owned();
        Self { minified, hash }
    }

    /// Returns the script that `evalsha` calls.
    pub(super) fn called_by(evalsha: &Cmd) -> &'static Self {
        if Self::is_shard_call(evalsha) {
            &SHARD_SCRIPT
        } else {
            &PLAIN_SCRIPT
        }
    }

    /// Whether `command` calls the shard's script.
    pub(super) fn is_shard_call(command: &Cmd) -> bool {
        let hash = command.args_iter().nth(1);
        matches!(hash, Some(Arg::Simple(hash)) if hash == SHARD_SCRIPT.hash.as_bytes())
    }

    /// Returns the command that loads the script.
    pub(super) fn load_command(&self) -> Cmd {
        let mut command = redis::cmd("SCRIPT");
        command.arg("LOAD").arg(&self.minified);
        command
    }

    /// Returns a command that loads the script by running it without requests. Proxies need its key
    /// to choose a server.
    pub(super) fn eval_load_command(&self) -> Cmd {
        let mut command = redis::cmd("EVAL");
        command.arg(&self.minified).arg(1).arg(MAX_TTL_KEY);
        // No request codes and no floor, and for a shard a guard that writes nothing.
        command.arg(&["", "", "", "0", "uptime"]);
        command
    }
}

fn plain_source() -> String {
    // A checkout may have other line endings.
    let lock = include_str!("lock.lua").replace("\r\n", "\n");
    insert_after_local(&lock, "with_lists", include_str!("waiters.lua"))
}

fn shard_source() -> String {
    insert_after_local(&plain_source(), "restrict", include_str!("shard.lua"))
}

/// Inserts `part` into `source`, after the line that declares the variable which `part` sets.
fn insert_after_local(source: &str, variable: &str, part: &str) -> String {
    let declaration = format!("\nlocal {variable}\n");
    source.replacen(&declaration, &format!("{declaration}do\n{part}end\n"), 1)
}

fn without_comments(source: &str) -> String {
    let lines = source.lines().map(str::trim_start);
    let code = lines.filter(|line| !line.is_empty() && !line.starts_with("--"));
    code.collect::<Vec<_>>().join("\n")
}

/// The script that applies every operation, for comparisons in benchmarks.
pub fn script() -> &'static str {
    &PLAIN_SCRIPT.minified
}

/// Turns a call by `EVALSHA` into the same call by `EVAL`, which also loads the script.
pub(super) fn evalsha_to_eval(evalsha: &Cmd) -> Cmd {
    let mut command = redis::cmd("EVAL");
    command.arg(&Script::called_by(evalsha).minified);
    for argument in evalsha.args_iter().skip(2) {
        if let Arg::Simple(bytes) = argument {
            command.arg(bytes);
        }
    }
    command
}
