//! Provides Redis 6.2, the oldest supported server, which Debian does not package.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::command::{announce, run_quietly, succeeds, target};
use crate::containers;

/// The module of its tests.
pub(crate) const TESTS: &str = "redis_6_2";
/// The variable with the path of the program. Without it the tests use the image.
const VARIABLE: &str = "TESTKIT_REDIS_6_2";
const IMAGE: &str = "redis:6.2";

/// Where the tests get the server from.
#[derive(Debug)]
pub(crate) enum Source {
    Program(PathBuf),
    Image,
}

impl Source {
    /// Tells the test runner about the server.
    pub(crate) fn pass_to(&self, runner: &mut Command) {
        if let Self::Program(program) = self {
            runner.env(VARIABLE, program);
        }
    }
}

/// Finds the server, or installs it into the target folder with micromamba, or pulls its image.
///
/// # Errors
///
/// The reason why its tests cannot run.
pub(crate) fn provide() -> Result<Source, String> {
    announce("Redis 6.2");
    if let Some(program) = std::env::var_os(VARIABLE) {
        return Ok(Source::Program(program.into()));
    }
    let without_program = match install() {
        Ok(program) => return Ok(Source::Program(program)),
        Err(reason) => reason,
    };
    if containers::has_or_pulls(IMAGE) {
        return Ok(Source::Image);
    }
    Err(format!(
        "Redis 6.2 is left out: the image {IMAGE} is not available, and {without_program}"
    ))
}

fn install() -> Result<PathBuf, String> {
    let folder = target().join("redis-6.2");
    let program = folder.join("bin/redis-server");
    if runs(&mut Command::new(&program)) {
        eprintln!("  {} is there", program.display());
        return Ok(program);
    }
    if !runs(&mut Command::new("micromamba")) {
        return Err("micromamba is not installed".to_owned());
    }
    eprintln!("  installing it into {} with micromamba", folder.display());
    // An interrupted installation may have left a part.
    let _ = std::fs::remove_dir_all(&folder);
    let mut micromamba = Command::new("micromamba");
    micromamba
        .args(["create", "--yes", "--prefix"])
        .arg(&folder);
    micromamba.args(["--override-channels", "--channel", "conda-forge"]);
    run_quietly(micromamba.arg("redis-server=6.2")).map_err(|error| error.to_string())?;
    Ok(program)
}

fn runs(program: &mut Command) -> bool {
    succeeds(program.arg("--version"), Duration::from_secs(30))
}
