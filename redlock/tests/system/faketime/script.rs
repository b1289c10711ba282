//! The lock script on a server whose clock stands still, so that every remaining time is exact.

use std::collections::BTreeMap;

use testkit::{RedisServer, Reply};

use crate::support::{command, with_clock};

/// The value and the remaining time of each key.
type Keys = BTreeMap<String, (String, i64)>;

/// Expands the abbreviations that the head of `script.txt` explains.
fn expand(text: &str) -> String {
    let words = text.split(',').map(|word| match word.strip_prefix('T') {
        Some(micros) => format!("17{micros:0>14}"),
        None if word == "readers" => "redlock:shared".to_owned(),
        None if word == "unseen" => String::new(),
        None => word.to_owned(),
    });
    let is_list = text.starts_with("readers");
    Vec::from_iter(words).join(if is_list { "\n" } else { " " })
}

/// Returns the keys that `cells` describe. A later cell overrides an earlier one.
fn described(cells: &[&str]) -> Keys {
    let mut keys = Keys::new();
    for entry in cells.iter().flat_map(|cell| cell.split_whitespace()) {
        let (key, content) = entry.split_once('=').unwrap();
        let (value, left) = content.split_once('/').unwrap_or((content, "-1"));
        keys.insert(key.to_owned(), (expand(value), left.parse().unwrap()));
    }
    keys.retain(|_, (value, _)| value != "gone");
    keys
}

async fn store(server: &RedisServer, keys: &Keys) {
    command(server, &["FLUSHALL"]).await;
    for (key, (value, left)) in keys {
        command(server, &["SET", key, value]).await;
        if *left > 0 {
            command(server, &["PEXPIRE", key, &left.to_string()]).await;
        }
    }
}

async fn stored(server: &RedisServer) -> Keys {
    let mut keys = Keys::new();
    for key in server.keys("*").await {
        let value = command(server, &["GET", &key]).await;
        let left = command(server, &["PTTL", &key]).await.int().unwrap();
        keys.insert(key, (value.text().unwrap().to_owned(), left));
    }
    keys
}

/// Returns a reply as text. Of an error, that is only its code.
fn shown(reply: &Reply) -> String {
    match reply {
        Reply::Int(number) => number.to_string(),
        Reply::List(parts) => Vec::from_iter(parts.iter().map(shown)).join(" "),
        other => other.text().unwrap().split(' ').next().unwrap().to_owned(),
    }
}

/// The ways in which a request can come to run. They must not change its outcome.
#[derive(Clone, Copy, Debug)]
enum Route {
    Direct,
    /// The loop for free locks does not know `01` as one key.
    GeneralPath,
    /// The request follows a release of no keys, for which the script has left that loop.
    AfterAnother,
}

/// Runs the request of a row, and returns its reply.
async fn run(server: &RedisServer, request: &str, route: Route) -> String {
    let words = Vec::from_iter(request.split(' ').map(expand));
    let (floor, terms, values) = (&*words[0], words[1..7].join(" "), &words[7..]);
    let padded_terms = terms.replacen(' ', " 0", 1);
    let mut call = vec!["EVAL", redlock::internals::script()];
    if words[2] == "1" {
        call.extend(["5", "a", "a#", "mark", "floor", "timer"]);
    } else {
        call.extend(["6", "a", "b", "a#", "b#", "floor", "timer"]);
    }
    call.extend(match route {
        Route::Direct => vec!["t", floor, &terms],
        Route::GeneralPath => vec!["t", floor, &padded_terms],
        Route::AfterAnother => vec!["tt", floor, "release 0 0 0 0 0", "own", &terms],
    });
    call.extend(values.iter().map(String::as_str));
    match command(server, &call).await {
        Reply::List(replies) => shown(&replies[2]),
        _ => "1".to_owned(),
    }
}

#[tokio::test]
async fn the_lock_script_keeps_its_rules_to_the_millisecond_and_to_the_token() {
    let stopped = with_clock(0)
        .env("FAKETIME", "2030-01-01 00:00:00")
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    let server = stopped.start().await.unwrap();
    let lines = include_str!("script.txt").lines();
    for row in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let [before, request, reply, changes] = cells[..] else {
            panic!("a row has four cells: {row}")
        };
        let start = "floor=T0,T9 timer=/100";
        let expected = (expand(reply), described(&[start, before, changes]));
        for route in [Route::Direct, Route::GeneralPath, Route::AfterAnother] {
            store(&server, &described(&[start, before])).await;
            let outcome = (run(&server, request, route).await, stored(&server).await);
            assert_eq!(outcome, expected, "{route:?}: {row}");
        }
    }
}
