//! The programs that tests need. The place of a test says which.

use std::process::Command;
use std::time::Duration;

use crate::command::succeeds;
use crate::selection::Test;

/// A program that tests need.
pub(crate) struct Need {
    /// Its name in the message to the user.
    pub(crate) what: &'static str,
    /// Its packages on Debian and Ubuntu.
    pub(crate) packages: &'static [&'static str],
    pub(crate) present: fn() -> bool,
    /// Whether a container can replace it.
    pub(crate) replaceable: bool,
    pub(crate) needed_by: fn(&Test) -> bool,
}

/// The packages whose tests start no SQL server.
const LOCKS_ONLY: [&str; 6] = [
    "redlock",
    "blocking-locks",
    "election",
    "partitions",
    "quickstart",
    "web",
];

/// Tests of Sentinel and of wrong clocks cannot use a container.
const REDIS: Need = Need {
    what: "redis-server",
    packages: &["redis-server"],
    present: || on_path("redis-server"),
    replaceable: false,
    needed_by: Test::uses_servers,
};

pub(crate) const SQL: Need = Need {
    what: "MariaDB (mariadbd and mariadb-install-db) or MySQL (mysqld)",
    packages: &["mariadb-server"],
    present: || on_path("mariadbd") && on_path("mariadb-install-db") || on_path("mysqld"),
    replaceable: true,
    needed_by: |test| test.uses_servers() && !LOCKS_ONLY.contains(&test.package()),
};

const FAKETIME: Need = Need {
    what: "libfaketime",
    packages: &["faketime"],
    present: || on_path("faketime"),
    replaceable: false,
    needed_by: |test| test.is_in("faketime") || is_chaos(test),
};

const NSS_WRAPPER: Need = Need {
    what: "nss_wrapper",
    packages: &["libnss-wrapper"],
    present: has_nss_wrapper,
    replaceable: false,
    needed_by: |test| {
        test.is_in("several_addresses")
            || test.is_in("host_names")
            || test.is_in("system") && test.is_in("outages")
    },
};

const PS: Need = Need {
    what: "ps",
    packages: &["procps"],
    present: || on_path("ps"),
    replaceable: false,
    needed_by: |test| test.is_in("without_proc"),
};

const SYSTEMD: Need = Need {
    what: "systemd-analyze",
    packages: &["systemd"],
    present: || on_path("systemd-analyze"),
    replaceable: false,
    needed_by: |test| test.is_in("systemd"),
};

const VALGRIND: Need = Need {
    what: "valgrind",
    packages: &["valgrind"],
    present: || on_path("valgrind"),
    replaceable: false,
    needed_by: |test| test.is_in("valgrind"),
};

const SQL_CLIENTS: Need = Need {
    what: "mysql, mysqldump and mysqlbinlog",
    packages: &["mariadb-client", "mariadb-server"],
    present: || on_path("mysql") && on_path("mysqldump") && on_path("mysqlbinlog"),
    replaceable: false,
    needed_by: |test| test.is_in("system") && test.is_in("restore") || test.is_in("rebuilt_pair"),
};

const SQL_TOOLS: Need = Need {
    what: "sqlite3 and mariadb",
    packages: &["sqlite3", "mariadb-client"],
    present: || on_path("sqlite3") && on_path("mariadb"),
    replaceable: false,
    needed_by: |test| test.package() == "stock" && test.is_in("bench"),
};

const GALERA: Need = Need {
    what: "MariaDB with Galera",
    packages: &["mariadb-server", "galera-4"],
    present: || on_path("mariadbd") && std::path::Path::new("/usr/lib/libgalera_smm.so").exists(),
    replaceable: false,
    needed_by: |test| test.is_in("galera"),
};

const PROMTOOL: Need = Need {
    what: "promtool",
    packages: &["prometheus"],
    present: || on_path("promtool"),
    replaceable: false,
    needed_by: |test| test.is_in("deploy_files"),
};

const HAPROXY: Need = Need {
    what: "HAProxy",
    packages: &["haproxy"],
    present: || on_path("haproxy"),
    replaceable: false,
    needed_by: |test| test.is_in("deployment"),
};

const NGINX: Need = Need {
    what: "nginx",
    packages: &["nginx"],
    present: || on_path("nginx"),
    replaceable: false,
    needed_by: |test| test.is_in("nginx"),
};

const TWEMPROXY: Need = Need {
    what: "twemproxy",
    packages: &["nutcracker"],
    present: || on_path("nutcracker"),
    replaceable: false,
    needed_by: |test| test.is_in("twemproxy"),
};

const CHROMIUM: Need = Need {
    what: "Chromium and chromedriver",
    packages: &["chromium", "chromium-driver"],
    present: || on_path("chromium") && on_path("chromedriver"),
    replaceable: false,
    needed_by: |test| test.is_in("control_room") && test.uses_servers(),
};

/// Its tests also get the environment with the packages of `requirements.txt`.
pub(crate) const PYTHON: Need = Need {
    what: "Python 3 with venv and pip",
    packages: &["python3-venv", "python3-pip"],
    present: || runs("python3", &["-c", "import venv, ensurepip"]),
    replaceable: false,
    needed_by: |test| {
        let places = ["python", "deploy_files", "schemathesis"];
        places.iter().any(|place| test.is_in(place)) || is_chaos(test)
    },
};

const COMPOSE: Need = Need {
    what: "docker compose",
    packages: &["docker-compose"],
    present: || on_path("docker-compose") || runs("docker", &["compose", "version"]),
    replaceable: false,
    needed_by: |test| test.is_in("containers") && test.is_in("compose"),
};

const LUACHECK: Need = Need {
    what: "luacheck",
    packages: &["lua-check"],
    present: || on_path("luacheck"),
    replaceable: false,
    needed_by: |_| false,
};

const JAVASCRIPT: Need = Need {
    what: "ESLint and TypeScript",
    packages: &["eslint", "node-typescript"],
    present: || on_path("eslint") && on_path("tsc"),
    replaceable: false,
    needed_by: |_| false,
};

/// What `cargo xtask lint` needs.
pub(crate) const LINT: [&Need; 3] = [&PYTHON, &LUACHECK, &JAVASCRIPT];

/// What all tests need on a machine without a container engine.
const WITHOUT_CONTAINERS: [&Need; 16] = [
    &REDIS,
    &SQL,
    &SQL_CLIENTS,
    &SQL_TOOLS,
    &GALERA,
    &FAKETIME,
    &NSS_WRAPPER,
    &PS,
    &SYSTEMD,
    &VALGRIND,
    &PROMTOOL,
    &HAPROXY,
    &NGINX,
    &TWEMPROXY,
    &CHROMIUM,
    &PYTHON,
];

/// What the short suite needs.
pub(crate) const SHORT: [&Need; 2] = [&REDIS, &SQL];

/// What the chaos scenarios need.
pub(crate) const CHAOS: [&Need; 4] = [&REDIS, &SQL, &FAKETIME, &PYTHON];

/// What the whole suite needs, with or without its container tests.
pub(crate) fn of_all(containers: bool) -> Vec<&'static Need> {
    let compose = containers.then_some(&COMPOSE);
    WITHOUT_CONTAINERS.into_iter().chain(compose).collect()
}

/// What these tests need.
pub(crate) fn of(tests: &[Test]) -> Vec<&'static Need> {
    let mut needs = of_all(true);
    needs.retain(|need| tests.iter().any(need.needed_by));
    needs
}

fn is_chaos(test: &Test) -> bool {
    test.package() == "chaos" && test.uses_servers()
}

fn runs(program: &str, args: &[&str]) -> bool {
    succeeds(Command::new(program).args(args), Duration::from_secs(30))
}

/// Whether nss_wrapper is installed. Preloads it into `grep`, and searches the memory map of that
/// process.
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

#[cfg(test)]
mod tests {
    use super::*;

    fn packages(line: &str) -> String {
        let needs = of(&[Test::parse(line).expect("a binary and a name")]);
        let first: Vec<_> = needs.iter().map(|need| need.packages[0]).collect();
        first.join(" ")
    }

    #[test]
    fn xtask_derives_the_programs_that_a_test_needs_from_its_module_path() {
        for (line, expected) in [
            ("redlock protocol::tally::tests::a", ""),
            ("redlock::redlock-tests standalone::settings::a", ""),
            ("simulation::model a", ""),
            (
                "redlock::redlock-tests servers::nodes::python",
                "redis-server",
            ),
            (
                "redlock::redlock-tests system::python::interop::a",
                "redis-server python3-venv",
            ),
            (
                "stock::stock-tests servers::store::a",
                "redis-server mariadb-server",
            ),
            (
                "stock::stock-tests standalone::service::control_room::a",
                "",
            ),
            (
                "stock::stock-tests timed::control_room::a",
                "redis-server mariadb-server chromium",
            ),
            ("examples::ladder a", "redis-server mariadb-server"),
            (
                "chaos::chaos-tests timed::scenarios::load",
                "redis-server mariadb-server faketime python3-venv",
            ),
        ] {
            assert_eq!(packages(line), expected, "{line}");
        }
    }
}
