//! Installs the programs that tests need, or says what to install.

use std::fs;
use std::io::IsTerminal;
use std::process::Command;
use std::time::Duration;

use anyhow::bail;

use crate::command::{announce, cargo, run, run_quietly, succeeds};
use crate::containers;
use crate::needs::Need;

/// Installs packages without starting their services, because tests start their own servers. Small
/// systems could not start services anyway.
const INSTALL: &str = r#"
set -e
export DEBIAN_FRONTEND=noninteractive
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
  trap 'rm -f $policy' EXIT
  trap 'exit 130' INT TERM
  printf '#!/bin/sh\nexit 101\n' >$policy
  chmod 755 $policy
fi
apt-get -qq update
apt-get -qq install -y --no-install-recommends "$@"
"#;

/// Says which of these programs are missing, and returns the packages to [`install`]. The list is
/// empty if no program is missing, or if containers replace them.
///
/// # Errors
///
/// If something is missing that can neither be installed nor be replaced by a container.
pub(crate) fn packages_to_install(needs: &[&Need]) -> anyhow::Result<Vec<&'static str>> {
    announce("programs");
    let missing: Vec<_> = needs.iter().filter(|need| !(need.present)()).collect();
    if missing.is_empty() {
        eprintln!("  everything is there");
        return Ok(Vec::new());
    }
    for need in &missing {
        eprintln!("  missing: {}", need.what);
    }
    let packages: Vec<_> = missing
        .iter()
        .flat_map(|need| need.packages)
        .copied()
        .collect();
    if is_debian() && (is_root() || has_sudo()) {
        eprintln!("  apt-get will install: {}", packages.join(" "));
        return Ok(packages);
    }
    if missing.iter().all(|need| need.replaceable) && containers::check().is_ok() {
        eprintln!("  containers stand in for what is missing");
        return Ok(Vec::new());
    }
    bail!(
        "please install what is missing. On Debian and Ubuntu, as root: apt-get install {}",
        packages.join(" ")
    );
}

/// Installs the test runner if it is missing.
///
/// # Errors
///
/// If it cannot be built.
pub(crate) fn nextest() -> anyhow::Result<()> {
    announce("test runner");
    if succeeds(
        &mut cargo(&["nextest", "--version"]),
        Duration::from_secs(30),
    ) {
        eprintln!("  cargo-nextest is there");
        return Ok(());
    }
    eprintln!("  missing: cargo-nextest");
    run(&mut cargo(&["install", "--locked", "cargo-nextest"]))
}

/// Installs Debian packages. Does nothing for an empty list.
///
/// # Errors
///
/// If apt-get fails.
pub(crate) fn install(packages: &[&str]) -> anyhow::Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let mut command = Command::new(if is_root() { "sh" } else { "sudo" });
    if !is_root() {
        command.arg("sh");
    }
    eprintln!("  installing {} with apt-get", packages.join(" "));
    run_quietly(command.args(["-c", INSTALL, "install"]).args(packages))
}

fn is_debian() -> bool {
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let family = release
        .lines()
        .filter(|line| line.starts_with("ID=") || line.starts_with("ID_LIKE="));
    family
        .into_iter()
        .any(|line| line.contains("debian") || line.contains("ubuntu"))
}

pub(crate) fn is_root() -> bool {
    let id = Command::new("id").arg("-u").output();
    id.is_ok_and(|output| output.stdout.trim_ascii() == b"0")
}

/// Whether `sudo` works. On a terminal it may ask for the user's password.
fn has_sudo() -> bool {
    let options = if std::io::stdin().is_terminal() {
        &["true"][..]
    } else {
        &["--non-interactive", "true"]
    };
    Command::new("sudo")
        .args(options)
        .status()
        .is_ok_and(|status| status.success())
}
