//! Lock names that are really something else, are too long together, or hold control characters.

use testkit::RedisServer;

use crate::support::cli::{assert_status, output, redlock, stderr};

#[tokio::test]
async fn an_address_after_the_nodes_is_rejected_if_the_run_has_another_name() {
    let servers = RedisServer::fleet(1).await.unwrap();
    let run = async |line: &str| {
        let line = format!("run {} -- true", line.replace("URL", &servers[0].url()));
        output(redlock(&servers, &Vec::from_iter(line.split(' ')))).await
    };
    for mistake in [
        "job --nodes URL 127.0.0.1:6380 127.0.0.1:6381",
        "--nodes=URL 127.0.0.2 job",
        "--nodes URL [::1]:6380,[::1]:6381 -r job",
        "job --nodes URL localhost:6380",
        "job --nodes URL :secret@redis-2.example:6379/3",
    ] {
        let rejected = run(mistake).await;
        assert_status(&rejected, 64);
        let said = stderr(&rejected);
        assert!(
            said.contains("with commas") && !said.contains("secret"),
            "{said}"
        );
    }
    assert_eq!(servers[0].keys("*").await, [""; 0]);
    for meant in [
        "--nodes URL 10.0.0.7:5432",
        "10.0.0.7:5432 job --nodes URL",
        "job --nodes URL -r 10.0.0.7",
        "--nodes URL order:42 backup.sh",
        "--nodes URL backup.sh order:42",
    ] {
        assert_status(&run(meant).await, 0);
    }
}
