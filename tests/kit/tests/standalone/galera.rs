//! The script of Galera's state transfer. The test plays the part of MariaDB.

use std::fs;
use std::process::Command;

use testkit::{Child, PATIENCE};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/sql/galera/wsrep_sst_copy");

#[tokio::test]
async fn a_donor_waits_for_its_own_flush_and_copies_no_temporary_file() {
    let (donor, joiner) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let flushed = donor.path().join("tables_flushed");
    fs::write(donor.path().join("ibdata1"), "rows").unwrap();
    fs::write(&flushed, "earlier:2 0\n").unwrap();

    let mut command = Command::new(SCRIPT);
    command.args(["--role", "donor", "--datadir"]);
    command.arg(donor.path()).arg("--address");
    command.arg(format!("127.0.0.1/{}", joiner.path().display()));
    let script = Child::spawn(&mut command).unwrap();
    script.line_after("flush tables", PATIENCE).await.unwrap();
    assert!(!flushed.exists(), "the earlier flush still counts");

    // MariaDB has begun to write the file a second time when the script sees the first.
    fs::write(donor.path().join("tables_flushed.tmp"), "").unwrap();
    fs::write(&flushed, "cluster:3 0\n").unwrap();
    let position = script.line_after("done ", PATIENCE).await.unwrap();
    assert_eq!(position, "cluster:3 0");
    let entries = fs::read_dir(joiner.path()).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    assert_eq!(names, ["copied", "ibdata1"]);
}
