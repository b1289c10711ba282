//! Finding installed programs and libraries.

use std::path::{Path, PathBuf};

use crate::error::StartError;

/// The path of the first of these programs, in `PATH` or in the usual folders of servers.
pub(crate) fn find(names: &[&str]) -> Option<PathBuf> {
    names.iter().find_map(|name| {
        folders()
            .map(|folder| folder.join(name))
            .find(|path| path.is_file())
    })
}

fn folders() -> impl Iterator<Item = PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let usual = [
        "/usr/sbin",
        "/usr/local/sbin",
        "/usr/local/bin",
        "/opt/homebrew/bin",
        "/usr/libexec",
    ];
    std::env::split_paths(&path)
        .chain(usual.map(PathBuf::from))
        .collect::<Vec<_>>()
        .into_iter()
}

/// The value of `LD_PRELOAD` that loads libfaketime into a Redis server.
///
/// # Errors
///
/// If libfaketime is not installed.
pub fn libfaketime() -> Result<String, StartError> {
    // Without the C library, the allocator of redis-server does not start.
    Ok(library("faketime/libfaketime.so.1", "faketime")? + ":libc.so.6")
}

/// The path of a library in the usual folders. The error names its `package`.
pub(crate) fn library(name: &'static str, package: &str) -> Result<String, StartError> {
    let debian = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let paths = [&debian, "/usr/lib64", "/usr/lib", "/usr/local/lib"]
        .map(|folder| format!("{folder}/{name}"));
    paths
        .into_iter()
        .find(|path| Path::new(path).exists())
        .ok_or_else(|| StartError::NotInstalled {
            what: name,
            advice: format!("install it (Debian, Ubuntu: apt-get install {package})"),
        })
}
