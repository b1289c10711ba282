//! The program runs on a new server.

use std::process::Command;

use testkit::RedisServer;

#[tokio::test]
async fn the_blocking_example_takes_write_and_read_locks_and_leaves_no_key() {
    let server = RedisServer::start().await.unwrap();
    let mut program = Command::new(env!("CARGO_BIN_EXE_blocking-locks"));
    let output = program.env("REDLOCK_NODES", server.url()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "one writer: the catalog is busy\n\
         two readers: the catalog is busy\n\
         no holder: the catalog is free\n"
    );
    assert_eq!(server.keys("catalog").await, [""; 0]);
}
