//! Installs the programs that tests need, or says what to install.

use std::fs;
use std::io::IsTerminal;
use std::process::Command;
use std::time::Duration;

use anyhow::bail;

use crate::command::{announce, cargo, run, run_quietly, succeeds};

/// Installs packages without starting their services, because tests start their own servers. Small systems could not
/// start services anyway.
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

/// A program that tests need.
struct Need {
    /// Its name in the message to the user.
    what: &'static str,
    /// Its packages on Debian and Ubuntu.
    packages: &'static [&'static str],
    present: fn() -> bool,
    /// Whether a container can replace it.
    replaceable: bool,
}

const NEEDS: [Need; 7] = [
    // Tests of Sentinel and of wrong clocks cannot use a container.
    Need {
        what: "redis-server",
        packages: &["redis-server"],
        present: || on_path("redis-server"),
        replaceable: false,
    },
    Need {
        what: "MariaDB (mariadbd and mariadb-install-db) or MySQL (mysqld)",
        packages: &["mariadb-server"],
        present: || on_path("mariadbd") && on_path("mariadb-install-db") || on_path("mysqld"),
        replaceable: true,
    },
    Need {
        what: "libfaketime",
        packages: &["faketime"],
        present: || on_path("faketime"),
        replaceable: false,
    },
    Need {
        what: "nss_wrapper",
        packages: &["libnss-wrapper"],
        present: has_nss_wrapper,
        replaceable: false,
    },
    Need {
        what: "promtool",
        packages: &["prometheus"],
        present: || on_path("promtool"),
        replaceable: false,
    },
    Need {
        what: "HAProxy",
        packages: &["haproxy"],
        present: || on_path("haproxy"),
        replaceable: false,
    },
    Need {
        what: "Chromium and chromedriver",
        packages: &["chromium", "chromium-driver"],
        present: || on_path("chromium") && on_path("chromedriver"),
        replaceable: false,
    },
];

const PYTHON: Need = Need {
    what: "Python 3 with venv and pip",
    packages: &["python3-venv", "python3-pip"],
    present: || {
        succeeds(
            Command::new("python3").args(["-c", "import venv, ensurepip"]),
            Duration::from_secs(30),
        )
    },
    replaceable: false,
};

/// Only needed with containers: the program that runs the compose file.
const COMPOSE: Need = Need {
    what: "docker compose",
    packages: &["docker-compose"],
    present: || {
        on_path("docker-compose")
            || succeeds(
                Command::new("docker").args(["compose", "version"]),
                Duration::from_secs(30),
            )
    },
    replaceable: false,
};

/// Returns the packages to [`install`]. The list is empty if no program is missing, or if containers replace them.
///
/// # Errors
///
/// If something is missing that can neither be installed nor be replaced by a container.
pub(crate) fn packages_to_install(containers: bool) -> anyhow::Result<Vec<&'static str>> {
    announce("servers");
    packages_for(
        NEEDS
            .iter()
            .chain([&PYTHON])
            .chain(containers.then_some(&COMPOSE)),
        containers,
    )
}

/// Installs Python if it is missing.
///
/// # Errors
///
/// If it cannot be installed.
pub(crate) fn python() -> anyhow::Result<()> {
    announce("Python");
    install(&packages_for([&PYTHON], false)?)
}

fn packages_for<'a>(
    needs: impl IntoIterator<Item = &'a Need>,
    containers: bool,
) -> anyhow::Result<Vec<&'static str>> {
    let missing: Vec<_> = needs.into_iter().filter(|need| !(need.present)()).collect();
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
        return Ok(packages);
    }
    if missing.iter().all(|need| need.replaceable && containers) {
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

fn is_root() -> bool {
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

/// Whether nss_wrapper is installed. Preloads it into `grep`, and searches the memory map of that process.
fn has_nss_wrapper() -> bool {
    let mut grep = Command::new("grep");
    succeeds(
        grep.env("LD_PRELOAD", "libnss_wrapper.so")
            .args(["nss_wrapper", "/proc/self/maps"]),
        Duration::from_secs(30),
    )
}

/// Whether a program is in `PATH`, or in a folder of servers that ordinary users do not have there.
fn on_path(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let servers = ["/usr/sbin", "/usr/local/sbin"].map(Into::into);
    std::env::split_paths(&path)
        .chain(servers)
        .any(|folder| folder.join(program).is_file())
}
