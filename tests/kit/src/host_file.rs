//! Processes that take their host names from a file of the test, instead of `/etc/hosts`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use crate::error::StartError;
use crate::program::library;

const PATH_VARIABLE: &str = "NSS_WRAPPER_HOSTS";

/// A command that takes its host names from the file at `path`, even after `env_clear`. Linux only.
///
/// # Errors
///
/// If nss_wrapper is not installed, which replaces the file without any privileges.
pub fn command(path: &Path, program: impl AsRef<OsStr>) -> Result<Command, StartError> {
    let wrapper = library("libnss_wrapper.so", "libnss-wrapper")?;
    let mut command = Command::new("env");
    command
        .arg(format!("LD_PRELOAD={wrapper}"))
        .arg(format!("{PATH_VARIABLE}={}", path.display()))
        .arg(program);
    Ok(command)
}

/// The file of this process, if it was started by [`command`].
#[must_use]
pub fn path() -> Option<PathBuf> {
    std::env::var_os(PATH_VARIABLE).map(PathBuf::from)
}
