//! The script that applies every operation. One call can carry any sequence of operations, because
//! the overhead of a call costs a node more than most operations do.

use std::sync::LazyLock;

use redis::{Arg, Cmd, Script};

use crate::protocol::resource::MAX_TTL_KEY;

/// The operators whose surrounding spaces are removed. NOTE: no string in the script may contain
/// one of them.
const SPACED_OPERATORS: [&str; 8] = [", ", " = ", " == ", " ~= ", " + ", " .. ", " < ", " > "];

/// The script without its comments and most of its spaces, because a server accepts at most 16 kB
/// before the login. Line numbers are preserved.
static MINIFIED_SOURCE: LazyLock<String> = LazyLock::new(|| {
    let tighten = |code: String, operator: &&str| code.replace(operator, operator.trim());
    SPACED_OPERATORS.iter().fold(without_comments(), tighten)
});

fn without_comments() -> String {
    let lines = include_str!("lock.lua").lines().map(str::trim_start);
    let code = lines.map(|line| if line.starts_with("--") { "" } else { line });
    code.collect::<Vec<_>>().join("\n")
}

/// The script, with the hash it is called by.
pub(super) static SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(&MINIFIED_SOURCE));

/// The script that applies every operation, for comparisons in benchmarks.
pub fn script() -> &'static str {
    &MINIFIED_SOURCE
}

/// Returns the command that loads the script.
pub(super) fn load_command() -> Cmd {
    let mut command = redis::cmd("SCRIPT");
    command.arg("LOAD").arg(MINIFIED_SOURCE.as_str());
    command
}

/// Returns a command that loads the script by running it without requests. Proxies need its key to
/// choose a server.
pub(super) fn eval_load_command() -> Cmd {
    let mut command = redis::cmd("EVAL");
    command
        .arg(MINIFIED_SOURCE.as_str())
        .arg(1)
        .arg(MAX_TTL_KEY);
    // No request codes, and no floor.
    command.arg("").arg("");
    command
}

/// Turns a call by `EVALSHA` into the same call by `EVAL`, which also loads the script.
pub(super) fn evalsha_to_eval(evalsha: &Cmd) -> Cmd {
    let mut command = redis::cmd("EVAL");
    command.arg(MINIFIED_SOURCE.as_str());
    for argument in evalsha.args_iter().skip(2) {
        if let Arg::Simple(bytes) = argument {
            command.arg(bytes);
        }
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lock_script_fits_the_16_kib_limit_for_unauthenticated_requests() {
        assert!(script().len() < 16 * 1024, "{} bytes", script().len());
    }

    #[test]
    fn minifying_the_lock_script_changes_none_of_its_strings() {
        let source = without_comments();
        let strings = |code| {
            str::split(code, '\'')
                .skip(1)
                .step_by(2)
                .collect::<Vec<_>>()
        };
        assert!(!source.contains('"'));
        assert_eq!(strings(script()), strings(&source));
    }
}
