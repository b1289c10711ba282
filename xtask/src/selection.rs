//! The tests that arguments of the test runner choose.

use std::fmt;
use std::process::Stdio;

use anyhow::{Context, bail};

use crate::command::cargo;

/// The tiers whose tests start servers.
const TIERS_WITH_SERVERS: [&str; 4] = ["servers", "system", "containers", "timed"];

/// Packages that are too small for tiers. Their tests run programs against servers.
const PACKAGES_WITH_SERVERS: [&str; 5] = [
    "examples",
    "blocking-locks",
    "election",
    "quickstart",
    "web",
];

/// Options of `cargo nextest run` that `cargo nextest list` refuses.
const RUN_FLAGS: [&str; 4] = [
    "--no-capture",
    "--nocapture",
    "--fail-fast",
    "--no-fail-fast",
];

/// The same, for options with a value.
const RUN_OPTIONS: [&str; 12] = [
    "-j",
    "--jobs",
    "--test-threads",
    "--retries",
    "--max-fail",
    "--stress-count",
    "--stress-duration",
    "--status-level",
    "--final-status-level",
    "--success-output",
    "--failure-output",
    "--no-tests",
];

/// A test, as the runner names it.
#[derive(Debug)]
pub(crate) struct Test {
    /// Such as `redlock::redlock-tests`, or `redlock` for the library.
    binary: String,
    /// The modules and the function, such as
    /// `servers::cli::run::run_prints_the_holder_or_the_unavailable_nodes_during_a_long_wait`.
    name: String,
}

impl Test {
    /// Parses a line of the runner's list.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let (binary, name) = line.split_once(' ')?;
        Some(Self {
            binary: binary.to_owned(),
            name: name.to_owned(),
        })
    }

    pub(crate) fn package(&self) -> &str {
        self.binary.split("::").next().unwrap_or_default()
    }

    /// Whether the path of one of the modules around the test ends with `module`.
    pub(crate) fn is_in(&self, module: &str) -> bool {
        format!("::{}", self.name).contains(&format!("::{module}::"))
    }

    pub(crate) fn uses_servers(&self) -> bool {
        TIERS_WITH_SERVERS.iter().any(|tier| self.is_in(tier))
            || PACKAGES_WITH_SERVERS.contains(&self.package())
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.binary, self.name)
    }
}

/// Builds and lists the tests that `cargo nextest run` would run with these arguments.
///
/// # Errors
///
/// If the tests cannot be built, or the runner refuses an argument.
pub(crate) fn list(arguments: &[String]) -> anyhow::Result<Vec<Test>> {
    let output = cargo(&["nextest", "list", "--workspace", "--all-features"])
        .args(["--message-format", "oneline", "--color", "never"])
        .args(choosing(arguments))
        .stderr(Stdio::inherit())
        .output()
        .context("cargo cannot be started")?;
    if !output.status.success() {
        bail!("`cargo nextest list` failed with the arguments {arguments:?}");
    }
    let lines = String::from_utf8_lossy(&output.stdout);
    Ok(lines.lines().filter_map(Test::parse).collect())
}

/// The arguments without those that only say how tests run.
fn choosing(arguments: &[String]) -> Vec<&str> {
    let mut kept = Vec::new();
    let mut words = arguments.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let has_its_value = RUN_OPTIONS.iter().any(|option| word.starts_with(option));
        if RUN_OPTIONS.contains(&word) {
            words.next();
        } else if !has_its_value && !RUN_FLAGS.contains(&word) {
            kept.push(word);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_only_for_nextest_run_are_not_passed_to_nextest_list() {
        let line = "-j 3 fencing --no-capture -j2 --retries=1 --test stock-tests";
        let arguments: Vec<_> = line.split(' ').map(str::to_owned).collect();
        assert_eq!(choosing(&arguments), ["fencing", "--test", "stock-tests"]);
    }
}
