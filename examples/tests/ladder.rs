//! Every rung of the ladder shows its flaw, and the next one fixes it.
#![allow(missing_docs, reason = "a test's name says what it shows")]
#![allow(
    clippy::unwrap_used,
    reason = "in a test a failed unwrap is a failed test"
)]
#![allow(dead_code, reason = "a test calls the ladder without its `main`")]

#[path = "../ladder/main.rs"]
mod ladder;

#[tokio::test]
async fn each_flawed_lock_in_the_ladder_example_always_fails_and_its_fix_never_does() {
    let ladder = ladder::run_all_rungs().await.unwrap();
    let rungs: Vec<_> = ladder.rows.iter().map(|row| row.rung).collect();
    assert_eq!(
        rungs,
        [
            "read the stock, then write it",
            "SETNX",
            "SETNX, then EXPIRE",
            "SET NX EX, and DEL",
            "owner's value, GET then DEL",
            "expiry in the value, GETSET",
            "expiry in the value, GETSET",
            "its Lua form",
            "compare-and-delete, no renewal",
            "renewed, on one node",
            "Redlock, and a paused holder",
        ]
    );
    for row in &ladder.rows {
        assert!(
            row.seen.of >= 5 && row.seen.times == row.seen.of,
            "{}: {}",
            row.rung,
            row.seen
        );
        assert!(
            row.seen_after_fix.of >= 5 && row.seen_after_fix.times == 0,
            "{}: {}",
            row.fixed_by,
            row.seen_after_fix
        );
    }
    assert!(ladder.shows_every_flaw_and_fix());

    for row in &ladder.rows {
        let text = row.to_string();
        assert!(
            text.contains(row.flaw) && text.contains(row.fixed_by),
            "{text}"
        );
        assert!(
            text.lines().all(|line| line.chars().count() <= 80),
            "{text}"
        );
    }
}
