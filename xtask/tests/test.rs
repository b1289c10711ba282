//! `cargo xtask test` prepares only what the chosen tests need, and says what it left out. Here
//! scripts replace cargo and docker, and no other program can be found.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const STANDALONE: &str = "redlock::redlock-tests standalone::settings::ttls";
const CONTAINER: &str = "redlock::redlock-tests containers::nodes::conformance::redis_8";
const OLDEST: &str = "redlock::redlock-tests system::redis_6_2::users";
const REPLAY: &str = "stock::stock-tests system::restore::replay::containers::a";
const AS_ROOT: &str = "redlock::redlock-tests system::cli::other_users::jobs";

const CARGO: &str = r#"#!/bin/sh
case $2 in
  list) echo "$CHOSEN" ;;
  run) echo "cargo $* with Python '$TESTKIT_PYTHON'" >&2; echo 'Summary [1s]' >&2 ;;
esac
"#;

/// An engine that does not answer.
const DOCKER: &str = "#!/bin/sh\nexit 1\n";

/// Runs the command as if its arguments chose these tests. Returns its success and its messages.
fn xtask(chosen: &[&str], options: &[&str]) -> (bool, String) {
    xtask_with(DOCKER, chosen, options)
}

fn xtask_with(docker: &str, chosen: &[&str], options: &[&str]) -> (bool, String) {
    let folder = tempfile::tempdir().unwrap();
    let programs = [
        "redis-server",
        "mysqld",
        "mysql",
        "mysqldump",
        "mysqlbinlog",
    ]
    .map(|name| (name, ""));
    for (name, script) in [("cargo", CARGO), ("docker", docker)]
        .into_iter()
        .chain(programs)
    {
        let path = folder.path().join(name);
        fs::write(&path, script).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
        .arg("test")
        .args(options)
        .args(["--", "filter"])
        .env_clear()
        .env("PATH", folder.path())
        .env("CARGO_TARGET_DIR", folder.path())
        .env("CHOSEN", chosen.join("\n"))
        .output()
        .unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    (output.status.success(), said)
}

#[test]
fn standalone_tests_need_no_program() {
    let (success, said) = xtask(&[STANDALONE], &[]);
    assert!(success, "{said}");
    assert!(
        said.contains("--profile default --workspace --all-features filter with Python ''"),
        "{said}"
    );
    assert!(
        !said.contains("missing") && !said.contains("container"),
        "{said}"
    );
}

#[test]
fn container_tests_without_an_engine_are_listed_as_not_run() {
    let (success, said) = xtask(&[STANDALONE, CONTAINER], &[]);
    assert!(success, "{said}");
    assert!(said.contains("--profile without-containers"), "{said}");
    assert!(
        said.contains(&format!("NOT RUN {CONTAINER}: no container engine")),
        "{said}"
    );
    assert_eq!(said.matches("NOT RUN").count(), 1, "{said}");
}

#[test]
fn tests_of_redis_6_2_without_micromamba_and_image_are_listed_as_not_run() {
    let (success, said) = xtask(&[STANDALONE, OLDEST], &[]);
    assert!(success, "{said}");
    assert!(said.contains("filter -- --skip redis_6_2::"), "{said}");
    assert!(
        said.contains(&format!("NOT RUN {OLDEST}: Redis 6.2 is left out")),
        "{said}"
    );
    assert_eq!(said.matches("NOT RUN").count(), 1, "{said}");
}

#[test]
fn replays_on_mysql_without_micromamba_are_listed_as_not_run() {
    // With an engine, only the program is missing.
    let (success, said) = xtask_with("#!/bin/sh\n", &[STANDALONE, REPLAY], &[]);
    assert!(success, "{said}");
    assert!(said.contains("-- --skip replay::containers::"), "{said}");
    let reason = "MySQL's mysqlbinlog is left out: micromamba is not installed";
    assert!(
        said.contains(&format!("NOT RUN {REPLAY}: {reason}")),
        "{said}"
    );
}

#[test]
fn tests_that_need_root_are_listed_as_not_run_for_other_users() {
    let (success, said) = xtask(&[STANDALONE, AS_ROOT], &[]);
    assert!(success, "{said}");
    assert!(said.contains("filter -- --skip other_users::"), "{said}");
    assert!(
        said.contains(&format!("NOT RUN {AS_ROOT}: it needs root")),
        "{said}"
    );
    assert_eq!(said.matches("NOT RUN").count(), 1, "{said}");
}

#[test]
fn required_container_tests_without_an_engine_are_a_failure() {
    let (success, said) = xtask(&[CONTAINER], &["--require", "containers"]);
    assert!(!success && said.contains("are required"), "{said}");
    assert!(!said.contains("nextest run"), "{said}");
}
