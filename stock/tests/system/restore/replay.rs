//! The backup and the binary log together bring back every table as it was before the damage.

use std::net::SocketAddr;
use std::process::Stdio;

use testkit::documents::Document;
use testkit::{Proxy, Row, SqlServer, eventually};
use tokio::process::Child;

use super::back_up_during_a_sale;
use super::manual::{MANUAL, Operator, block};
use crate::support::cluster::{self, Cluster, Kind};

/// The log shows these statements as they are written here.
const DAMAGES: [&str; 2] = ["DELETE FROM stock_holds", "DROP TABLE `product_stock_logs`"];

/// Takes the backup, and makes changes that spread over several files of the log. Returns the
/// checksums.
async fn back_up_and_sell_on(operator: &Operator) -> Vec<Vec<String>> {
    back_up_during_a_sale(operator).await;
    let item = format!("sku,product_id,stock\n🍵-{:x},7,5", rand::random::<u64>());
    let import = format!("echo '{item}' | stock import - --apply");
    operator.query("FLUSH BINARY LOGS").await;
    operator.run(&import).await;
    // A replay of this statement would fail.
    let other_database = format!("CREATE DATABASE other_{:x}", rand::random::<u64>());
    operator.query(&other_database).await;
    operator.query("FLUSH BINARY LOGS").await;
    operator.query(&checksum_statement(operator).await).await
}

async fn checksum_statement(operator: &Operator) -> String {
    let tables = operator.query("SHOW TABLES").await.concat();
    format!("CHECKSUM TABLE {}", tables.join(", "))
}

async fn assert_checksums(operator: &Operator, expected: &[Vec<String>]) {
    let statement = checksum_statement(operator).await;
    assert_eq!(operator.query(&statement).await, expected);
}

/// Starts the manual's loop in the folder `copies`. It ends when it is dropped, or with the test.
fn start_copier(operator: &Operator, server: SocketAddr) -> Child {
    // This `sleep` shortens the loop's own pause, and fails once the test process is gone.
    let prelude = r#"mkdir copies && cd copies
        mysql() { command mysql --no-defaults "$@"; }
        sleep() { command sleep 0.5 && kill -0 $PPID; }"#;
    let address = format!("--host={} --port={}", server.ip(), server.port());
    let copier = block("--stop-never").replace("--host=db", &address);
    let mut shell = operator.shell(&format!("{prelude}\n{copier}"));
    shell
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

/// Waits until the copier has the whole log, and returns the path of the newest file's copy.
async fn until_copied(operator: &Operator) -> String {
    let marker = format!("marker_{:x}", rand::random::<u64>());
    operator.query(&format!("CREATE DATABASE {marker}")).await;
    let search = format!("grep -rl {marker} copies");
    eventually(async || operator.try_run(&search).await.status.success()).await;
    let copies = operator.run(&search).await;
    copies.lines().min().unwrap().to_owned()
}

/// Copies the folder that contains `newest_copy` into the working directory, and returns that
/// file's name.
async fn fetch_log<'a>(operator: &Operator, newest_copy: &'a str) -> &'a str {
    let (folder, last_file) = newest_copy.rsplit_once('/').unwrap();
    operator.run(&format!("cp {folder}/* .")).await;
    last_file
}

/// Loads the backup and replays the log, with the values that the manual's commands show.
async fn restore(operator: &Operator, last_file: &str, damage: Option<&str>) {
    operator.run(&operator.restore).await;
    let look = block("^-- CHANGE").replace("binlog.000009", last_file);
    let shown = operator.run(&look.replace("| less", "| cat -v")).await;
    let (position, log) = shown.split_once(";\n").unwrap();
    let first_file = position.split('\'').nth(1).unwrap();
    let start = position.rsplit('=').next().unwrap();
    let stop = damage.map(|statement| {
        let (above, _) = log.split_once(statement).expect(statement);
        let mut positions = above.lines().filter_map(|line| line.strip_prefix("# at "));
        format!("--stop-position={}", positions.next_back().unwrap())
    });
    let files = format!("{{{first_file}..{last_file}}}").replace("binlog.", "");
    let replay = block("changes.sql")
        .replace("=157", &format!("={start}"))
        .replace("--stop-position=88012", &stop.unwrap_or_default())
        .replace("{000007..000009}", &files);
    let said = operator.run(&replay).await;
    let newest = "SELECT MAX(created_at) FROM product_stock_logs";
    assert!(said.contains(&operator.query(newest).await[0][0]), "{said}");
}

async fn assert_damage_is_undone(operator: &Operator) {
    for statement in DAMAGES {
        let checksums = back_up_and_sell_on(operator).await;
        operator.query(statement).await;
        let newest_copy = until_copied(operator).await;
        let last_file = fetch_log(operator, &newest_copy).await;
        // The operator may start again, on a server that has already applied these changes.
        for _ in 0..2 {
            restore(operator, last_file, Some(statement)).await;
            assert_checksums(operator, &checksums).await;
        }
        operator.check().await;
    }
}

/// Only the backup can start a new file between the two incidents.
async fn assert_the_same_damage_is_undone_twice(server: &SqlServer) {
    let operator = Operator::of_new(server).await;
    let _copier = start_copier(&operator, server.addr());
    for _ in 0..2 {
        back_up_during_a_sale(&operator).await;
        let checksums = operator.query(&checksum_statement(&operator).await).await;
        operator.query(DAMAGES[0]).await;
        let newest_copy = until_copied(&operator).await;
        let last_file = fetch_log(&operator, &newest_copy).await;
        restore(&operator, last_file, Some(DAMAGES[0])).await;
        assert_checksums(&operator, &checksums).await;
    }
}

/// Ends the file in the middle of an event, and then follows the manual's advice for that.
async fn repair_a_torn_event(operator: &Operator, file: &str) {
    let tear = format!("head -c 34 {file} | tail -c 30 >> {file}; mysqlbinlog {file}");
    let error = String::from_utf8(operator.try_run(&tear).await.stderr).unwrap();
    let (_, rest) = error.split_once("at offset ").expect(&error);
    let (offset, _) = rest.split_once(':').unwrap();
    let advice = "`truncate` it at the offset in the error";
    if Document::read(MANUAL).text.contains(advice) {
        operator.run(&format!("truncate -s {offset} {file}")).await;
    }
}

async fn assert_replay_works(server: &SqlServer, new_server: &SqlServer) {
    let operator = Operator::of_new(server).await;
    let address = Proxy::start(server.addr()).await;
    let _copier = start_copier(&operator, address.addr());
    assert_damage_is_undone(&operator).await;

    back_up_and_sell_on(&operator).await;
    operator.run("stock logs prune --before 0s").await;
    let checksums = operator.query(&checksum_statement(&operator).await).await;
    let newest_copy = until_copied(&operator).await;
    let files = operator.query("SHOW BINARY LOGS").await.len();
    server.kill().await.unwrap();

    // An empty server takes over the address, and its log gets files of the same names.
    Operator::of_new(new_server).await;
    let operator = operator.moved_to(new_server);
    operator.query(&"FLUSH BINARY LOGS;".repeat(files)).await;
    address.lead_to(new_server.addr());
    until_copied(&operator).await;

    let last_file = fetch_log(&operator, &newest_copy).await;
    repair_a_torn_event(&operator, last_file).await;
    restore(&operator, last_file, None).await;
    assert_checksums(&operator, &checksums).await;
    operator.check().await;
}

/// The operator uses the server with this index, while the instances choose the first one.
async fn assert_replay_reaches_every_server(cluster: &Cluster, index: usize) {
    let server = &cluster.servers[index];
    let mut operator = Operator::of(server);
    if cluster.kind == Kind::Galera {
        operator = operator.with_causal_reads();
    }
    operator.url = cluster.url();
    let _copier = start_copier(&operator, server.addr());
    assert_damage_is_undone(&operator).await;
    let statement = checksum_statement(&operator).await;
    let checksums = async |server: &SqlServer| -> Option<Vec<Row>> {
        server.query("stock", &statement).await.ok()
    };
    let expected = Some(checksums(server).await.unwrap());
    for other in &cluster.servers {
        eventually(async || checksums(other).await == expected).await;
    }
}

#[tokio::test]
async fn the_binary_log_restores_every_table_on_mariadb_and_on_a_new_server() {
    let builder = cluster::settings("stock/docs/deploying.md", "[mariadbd]");
    let (server, new_server) = tokio::join!(builder.clone().start(), builder.start());
    assert_replay_works(&server.unwrap(), &new_server.unwrap()).await;
}

#[tokio::test]
async fn a_second_wrong_delete_is_undone_like_the_first_on_mariadb() {
    let builder = cluster::settings("stock/docs/deploying.md", "[mariadbd]");
    assert_the_same_damage_is_undone_twice(&builder.start().await.unwrap()).await;
}

mod pair {
    use super::*;

    #[tokio::test]
    async fn a_replay_on_the_primary_reaches_a_strict_replica() {
        let pair = Cluster::start(Kind::Pair).await;
        cluster::run(&pair.servers[1], "SET GLOBAL gtid_strict_mode = ON").await;
        assert_replay_reaches_every_server(&pair, 0).await;
    }

    /// Such a commit is in the primary's log, but not yet in its tables. Soon after a new file of
    /// the log has begun, MariaDB reports a position beyond it to a dump that takes no lock.
    #[tokio::test]
    async fn a_commit_that_waits_for_the_replica_as_the_dump_begins_is_restored() {
        let pair = Cluster::start(Kind::Pair).await;
        let [primary, replica] = [&pair.servers[0], &pair.servers[1]];
        let operator = Operator::of(primary);
        let _copier = start_copier(&operator, primary.addr());
        let import = r"printf 'sku,stock\nTEE,5' | stock import - --apply";
        operator.run(import).await;
        cluster::run(replica, "STOP SLAVE IO_THREAD").await;

        let commit_then_dump = r#"mysqldump() {
            on_db mysql stock --execute='UPDATE product_stocks SET product_id = 7' >&2 &
            waiting="SHOW STATUS LIKE 'Rpl_semi_sync_master_wait_sessions'"
            until on_db mysql --execute="$waiting" | grep -q 1; do kill -0 $! || return; done
            on_db mysqldump "${@:2}"
        }"#;
        let backup = format!("{commit_then_dump}\n{} && wait $!", operator.backup.trim());
        let resume_replica = async {
            let blocked = "SELECT 1 FROM information_schema.processlist
                WHERE state = 'Waiting for backup lock'";
            eventually(async || {
                operator.backup_file().exists() || !operator.query(blocked).await.is_empty()
            })
            .await;
            cluster::run(replica, "START SLAVE IO_THREAD").await;
        };
        tokio::join!(operator.run(&backup), resume_replica);

        let checksums = operator.query(&checksum_statement(&operator).await).await;
        let newest_copy = until_copied(&operator).await;
        let last_file = fetch_log(&operator, &newest_copy).await;
        restore(&operator, last_file, None).await;
        assert_checksums(&operator, &checksums).await;
    }
}

mod galera {
    use super::*;

    #[tokio::test]
    async fn a_node_that_took_no_orders_has_the_log_that_restores_the_cluster() {
        let cluster = Cluster::start(Kind::Galera).await;
        assert_replay_reaches_every_server(&cluster, 1).await;
    }
}

mod containers {
    use super::*;

    /// The setting that the manual gives for MySQL.
    const SHOW_STATEMENTS: &str = "SET GLOBAL binlog_rows_query_log_events = ON";

    #[tokio::test]
    async fn the_binary_log_restores_every_table_on_mysql_and_on_a_new_server() {
        let builder = SqlServer::builder().own_defaults();
        let (server, new_server) =
            tokio::join!(builder.start_container(), builder.start_container());
        let server = server.unwrap();
        cluster::run(&server, SHOW_STATEMENTS).await;
        assert_replay_works(&server, &new_server.unwrap()).await;
    }

    #[tokio::test]
    async fn a_second_wrong_delete_is_undone_like_the_first_on_mysql() {
        let builder = SqlServer::builder().own_defaults();
        let server = builder.start_container().await.unwrap();
        cluster::run(&server, SHOW_STATEMENTS).await;
        assert_the_same_damage_is_undone_twice(&server).await;
    }

    #[tokio::test]
    async fn a_replay_on_the_primary_reaches_every_member_of_a_group() {
        let group = Cluster::start(Kind::Group).await;
        cluster::run(&group.servers[0], SHOW_STATEMENTS).await;
        assert_replay_reaches_every_server(&group, 0).await;
    }
}

#[tokio::test]
async fn the_copier_leaves_no_empty_folder_while_its_program_fails_or_is_missing() {
    let server = SqlServer::builder()
        .arg("--log-bin=binlog")
        .start()
        .await
        .unwrap();
    let operator = Operator::of(&server);
    for program in [
        "mysqlbinlog() { echo tried; false; }",
        "mysqlbinlog() { echo tried; no-such-program; }",
    ] {
        let twice = "sleep() { [ $((rounds += 1)) -le 2 ]; }";
        let copier = block("--stop-never");
        let said = operator
            .run(&format!("{program}\n{twice}\n{copier}\nls"))
            .await;
        assert_eq!(said, "tried\ntried\n");
    }
    assert!(Document::read(MANUAL).text.contains("`mariadb-binlog`"));
}
