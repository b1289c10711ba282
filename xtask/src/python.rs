//! The Python environment for the checks. `requirements.txt` lists the packages and their purposes.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::Context;

use crate::command::{run, target};

/// The versions are fixed, so that a failure comes from our changes.
const PACKAGES: &str = include_str!("../requirements.txt");

/// The path of the interpreter. Creates the environment if it is missing or needs other packages.
///
/// # Errors
///
/// If the environment cannot be created.
pub(crate) fn environment() -> anyhow::Result<PathBuf> {
    let folder = target().join("interop-venv");
    let (python, stamp) = (folder.join("bin/python"), folder.join("installed.txt"));
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == PACKAGES) {
        eprintln!("  {} is there", folder.display());
        return Ok(python);
    }
    run(Command::new("python3")
        .args(["-m", "venv", "--clear"])
        .arg(&folder))?;
    let wanted = folder.join("wanted.txt");
    fs::write(&wanted, PACKAGES).context("cannot write into the new environment")?;
    let quiet = [
        "-m",
        "pip",
        "install",
        "--quiet",
        "--no-compile",
        "--disable-pip-version-check",
        "--requirement",
    ];
    run(Command::new(&python).args(quiet).arg(&wanted))?;
    // The last step, so that an incomplete environment is created again.
    fs::rename(&wanted, &stamp).context("cannot finish the new environment")?;
    Ok(python)
}
