//! URLs that other Redis clients read, and this crate must not misread.

use std::assert_matches;

use redlock::Node as _;
use redlock::{ConfigError, RedisNode};

use crate::support::secrets::{ENDS, output_without_passwords};
use crate::support::{logs, unguarded};

fn rejection(url: &str) -> String {
    RedisNode::open(url).unwrap_err().to_string()
}

fn warning(url: &str) -> Option<String> {
    let node = RedisNode::open(url).unwrap_or_else(|error| panic!("{url}: {error}"));
    node.url_warning().map(str::to_owned)
}

#[test]
fn a_url_parameter_for_another_database_is_rejected_with_two_suggested_fixes() {
    for (url, kept, form) in [
        ("redis://host?db=5", 0, "`/5`"),
        ("redis://host/?timeout=1&DB=5", 0, "`/5`"),
        ("rediss://me:pw@host/3?database=5", 3, "`/5`"),
        ("valkey://host/5?db=5&db=0", 5, "`/0`"),
        ("unix:///run/redis.sock?database=5", 0, "`db=5`"),
    ] {
        let error = rejection(url);
        let keeping = format!("Drop the parameter, which keeps the locks in database {kept}");
        assert!(error.contains(&keeping), "{url}: {error}");
        assert!(error.contains(form), "{url}: {error}");
        assert!(error.contains("once all clients have stopped"), "{error}");
    }
}

#[test]
fn a_url_parameter_for_tls_is_rejected_with_a_hint_to_use_rediss() {
    for parameter in ["ssl=true", "ssl=True", "ssl=1", "SSL=yes", "tls=true"] {
        let error = rejection(&format!("redis://:secret@host:7000?{parameter}"));
        assert!(error.contains("start the URL with rediss://"), "{error}");
    }
}

#[test]
fn parameters_that_agree_with_the_url_get_no_warning() {
    for url in [
        "redis://host?",
        "redis://host?db=0",
        "redis://host/5?db=5",
        "redis://host?ssl=false",
        "redis://host?ssl=False&tls=0",
        "rediss://host?ssl=true",
        "redis://host?protocol=resp3",
        "redis://me:a pass -phrase\n@host\n:6379\n",
        "unix:///my files - copy/redis.sock?pass=a -b",
        "unix:///run/redis.sock?db=5&user=me&pass=secret",
    ] {
        assert_eq!(warning(url), None, "{url}");
    }
}

#[test]
fn nodes_with_masked_names_are_still_told_apart() {
    for start in ["unix:///run/redis -", "redis+sentinel://host/locks "] {
        let build = |ends: [&str; 2]| {
            unguarded()
                .nodes(ends.map(|end| [start, end].concat()))
                .build()
        };
        let shown = format!("{:?}", build(ENDS).unwrap());
        assert!(!ENDS.iter().any(|end| shown.contains(end)), "{shown}");
        let [first, second] = ENDS.map(|end| RedisNode::open(&[start, end].concat()).unwrap());
        assert_ne!(first.name(), second.name());
    }
    for urls in [
        ["unix:///redis -1/r.sock", "redis+unix:///redis%20-1/r.sock"],
        [
            "redis://app:1234 -abcd@host",
            "redis://app:1234 -abcd@host/1",
        ],
    ] {
        let error = unguarded().nodes(urls).build().unwrap_err();
        assert_matches!(error, ConfigError::DuplicateNode { .. }, "{error}");
    }
    for url in ["unix:///my%20app/redis.socket", "unix:///a-b/r_1.sock"] {
        assert_eq!(
            RedisNode::open(url).unwrap().name(),
            url.replace("%20", " ")
        );
    }
}

#[test]
fn unknown_url_parameters_are_accepted_with_a_warning_that_gives_their_positions() {
    for (url, words) in [
        (
            "redis://a?timeout=1 redis://b",
            "only the first URL is used",
        ),
        (
            "redis://host?socket_timeout=5&family=6",
            "(number 1, number 2)",
        ),
        (
            "redis://host?sslmode=require",
            "plain text; for TLS, write rediss://",
        ),
        ("redis://host?username=me", "redis://user:password@host"),
        ("redis://host?db=five", "(number 1)"),
        (
            "redis://host?password=secret",
            "put the login before the host",
        ),
        ("rediss://host?ssl_cert_reqs=none", "(number 1); drop them"),
        ("unix:///run/redis.sock?ssl=true", "(number 1)"),
        ("redis://host?master_name=locks", "write redis+sentinel://"),
    ] {
        let warning = warning(url).unwrap_or_default();
        assert!(warning.contains(words), "{url}: {warning}");
    }
}

#[test]
fn an_ignored_url_parameter_is_logged_once_as_a_warning() {
    logs::keep();
    let builder = unguarded().nodes(["redis://ignored.invalid?socket_timeout=5"]);
    builder.build().unwrap();
    let lines = logs::about("ignored.invalid");
    assert_matches!(&lines[..], [(tracing::Level::WARN, line)] if line.contains("are ignored"), "{lines:?}");
}

#[test]
fn url_formats_of_other_clients_are_rejected_with_the_supported_format() {
    const SENTINEL: &str = "write redis+sentinel://[[user]:password@]host";
    const CLUSTER: &str = "write redis+cluster://[[user]:password@]host";
    for (url, ours) in [
        ("redis-sentinel://a:1,b:2/0#name", SENTINEL),
        ("rediss-sentinel://a/0#name", SENTINEL),
        ("sentinel://a:1;sentinel://b:2", SENTINEL),
        ("valkey+sentinel://a:1,b:2/name", SENTINEL),
        ("redis://a:1,b:2/0?master_name=x", SENTINEL),
        ("valkey+cluster://a:1,b:2", CLUSTER),
        ("redis-cluster://a:1,b:2", CLUSTER),
        ("rediscluster://a:1", CLUSTER),
        ("valkey://a:1,b:2", "redis+cluster://"),
        ("redis://a:1;redis://b:2", "redis://a,redis://b"),
        (
            "host:6380,password=KEY,ssl=True",
            "write rediss://:PASSWORD@HOST:PORT",
        ),
        (
            "host, user=me, password=KEY, defaultDatabase=3",
            "any user before the colon and any /DATABASE",
        ),
        (
            "a:1,password=A,ssl=True,b:2,password=B,ssl=True",
            "for each independent node",
        ),
        ("REDIS_URL='rediss://host'", "without quotes"),
        ("a:1 redis://b:2", "separated by commas"),
        ("host,ssl=true", "write rediss://"),
        ("a:1,b:2,ssl=true", "rediss+cluster://"),
        ("a:1,serviceName=locks,password=KEY", "redis+sentinel://"),
    ] {
        assert!(rejection(url).contains(ours), "{}", rejection(url));
    }
}

#[test]
fn advice_for_several_addresses_keeps_every_node() {
    for separator in [" ", "\n", ";", "; ", "|"] {
        for options in ["password=KEY,ssl=True", "ssl=True,password=KEY="] {
            let text = ["a", "b", "c"].map(|host| format!("{host}:6380,{options}"));
            let advice = rejection(&text.join(separator));
            let general = "write rediss://:PASSWORD@HOST:PORT for each independent node";
            assert!(advice.contains(general), "{advice}");
        }
    }
    for text in ["a:1,password=KEY b:2", "redli -h a\nredli -h b", "a:1 b:2"] {
        assert!(
            rejection(text).contains("for each independent node"),
            "{text}"
        );
    }
    let advice = warning("redis://a?timeout=1;redis://b").unwrap();
    assert!(advice.contains("redis://a,redis://b"), "{advice}");
}

#[test]
fn advice_about_a_url_with_tls_keeps_tls() {
    let urls = [
        "rediss://host:port",
        "rediss://host/five",
        "rediss://a rediss://b",
        "rediss+cluster://a/3",
        "rediss+sentinel://a",
        "REDIS_URL=rediss://host",
        "REDIS_URL: rediss://host",
    ];
    let warnings = ["password=1", "master_name=a"]
        .map(|query| warning(&format!("rediss://host?{query}")).unwrap());
    for advice in urls.map(rejection).into_iter().chain(warnings) {
        let drops_tls = advice.contains("redis://") || advice.contains("redis+");
        assert!(advice.contains(" rediss") && !drops_tls, "{advice}");
    }
}

#[test]
fn messages_about_urls_of_other_clients_never_show_the_password() {
    for mark in [
        "", "&", "&a=", "=", ";", ",", "#", "@", "/", "?", "%", ",ssl=",
    ] {
        let password = ENDS.join(mark) + "=1";
        for template in [
            "redis://:PW@host?db=5",
            "redis://:PW@host?ssl=true",
            "redis://:PW@host?other=1",
            "redis://host?password=PW",
            "redis://host?password=PW&db=5",
            "redis://host?auth=PW&ssl=true",
            "unix:///run/redis.sock?pass=PW",
            "redis-sentinel://PW@a:1,b:2/0#name",
            "sentinel://:PW@a:1;sentinel://:PW@b:2",
            "valkey+cluster://me:PW@a:1,b:2",
            "redis://PW@host:port",
            "host:6380,password=PW,ssl=True",
            "host,Password = PW",
            "redis-cli.exe  -h host -a PW",
            "redis://PW@host/x",
        ] {
            let url = template.replace("PW", &password);
            let shown = match RedisNode::open(&url) {
                Ok(node) => format!("{node:?} {:?}", node.url_warning()),
                Err(error) => format!("{error} {error:?}"),
            };
            assert!(
                !ENDS.iter().any(|end| shown.to_uppercase().contains(end)),
                "{url}: {shown}"
            );
        }
    }
}

#[tokio::test]
async fn redlock_run_rejects_a_db_or_ssl_url_parameter_as_a_usage_error() {
    for (parameter, words) in [("db=5", "`/5`"), ("ssl=true", "rediss://")] {
        let url = format!("redis://:{}@127.0.0.1:1?{parameter}", ENDS.concat());
        let said = output_without_passwords(&["run", "job", "--", "true"], Some(&url), &[64]).await;
        assert!(said.contains(words), "{said}");
    }
}
