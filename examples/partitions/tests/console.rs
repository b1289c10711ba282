//! A user adds, stops and kills workers, and sees the partitions move.

use std::process::Stdio;

use testkit::PATIENCE;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

/// Turns `0.1 s  worker 1: 0 2 | worker 2: 1` into `worker 1: 2, worker 2: 1`.
fn counts(line: &str) -> String {
    let Some((_, shares)) = line.split_once(" s  ") else {
        return line.to_owned();
    };
    let shares = shares
        .split(" | ")
        .filter_map(|share| share.split_once(':'));
    let counts =
        shares.map(|(holder, numbers)| format!("{holder}: {}", numbers.matches(' ').count()));
    counts.collect::<Vec<_>>().join(", ")
}

#[tokio::test]
async fn the_partitions_example_shows_even_shares_after_each_command() {
    let mut example = Command::new(env!("CARGO_BIN_EXE_partitions"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut input = example.stdin.take().unwrap();
    let mut lines = BufReader::new(example.stdout.take().unwrap()).lines();
    for (typed, expected) in [
        ("", "worker 1: 6, worker 2: 6"),
        ("add\n", "worker 1: 4, worker 2: 4, worker 3: 4"),
        ("stop 1\n", "worker 2: 6, worker 3: 6"),
        ("kill 1\n", "worker 1 is not running"),
        ("kill 2\n", "worker 3: 12"),
    ] {
        input.write_all(typed.as_bytes()).await.unwrap();
        let shown =
            async { while counts(&lines.next_line().await.unwrap().unwrap()) != expected {} };
        tokio::time::timeout(PATIENCE, shown).await.expect(expected);
    }
    drop(input);
    assert!(example.wait().await.unwrap().success());
}
