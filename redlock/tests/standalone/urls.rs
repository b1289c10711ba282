//! The URLs of a cluster and of Sentinels: their names, their mistakes, and their passwords.

use redlock::{Node as _, RedisNode, Redlock};

use crate::support::secrets::ENDS;
use crate::support::unguarded;

#[test]
fn each_url_of_a_list_becomes_one_node_whose_name_omits_the_credentials() {
    let list = "redis+cluster://me:p,w@a,b:7000,\n  [::1]/0,\
        REDISS+Sentinel://:pw@c,d:1/Locks/2?sentinel_password=p,w#insecure,redis://e";
    let redlock = unguarded().nodes([list]).build().unwrap();
    let names: Vec<_> = redlock.node_status().into_iter().map(|it| it.0).collect();
    assert_eq!(
        names,
        [
            "redis+cluster://a:6379,b:7000,[::1]:6379",
            "rediss+sentinel://c:26379,d:1/Locks",
            "redis://e:6379"
        ]
    );
}

#[test]
fn a_cluster_and_sentinels_accept_the_default_restart_guard() {
    let build = |url| Redlock::builder().nodes([url]).build();
    build("redis+cluster://a").unwrap();
    build("redis+sentinel://a/locks").unwrap();
}

#[test]
fn an_invalid_cluster_or_sentinel_url_is_rejected_with_the_expected_format() {
    for (url, mistake) in [
        ("cluster://", "host number 1"),
        ("cluster://a,,b", "host number 2"),
        ("cluster://a,b:65536", "host number 2"),
        ("cluster://a;b", "host number 1"),
        ("cluster://::1", "host number 1"),
        ("cluster://a/3", "only database 0"),
        ("cluster://a?timeout=1", "a cluster takes none"),
        ("cluster://:pw@a,:pw@b", "before the first host"),
        ("cluster://:p/w@a", "`/` as %2F"),
        ("cluster://a#insecure", "with TLS"),
        ("sentinel://a", "the name of the service is missing"),
        ("sentinel://a/locks,b/locks", "the database"),
        ("sentinel://a/locks/-1", "the database"),
        ("sentinel://a/locks?db=1", "parameter 1 is unknown"),
        ("sentinel://a/locks?sentinel_password", "`name=value`"),
        ("sentinel://a/locks?sentinel_password=p&w=", "`&` as %26"),
        ("sentinel://a/locks?sentinel_password=p@w", "`@` as %40"),
        ("sentinel://a/locks&sentinel_password=pw", "lacks its `?`"),
        (
            "sentinel://a/locks?sentinel_username=me",
            "needs a sentinel_password",
        ),
    ] {
        let error = RedisNode::open(&format!("redis+{url}"))
            .unwrap_err()
            .to_string();
        let (kind, _) = url.split_once(':').unwrap();
        assert!(error.contains(mistake), "{url}: {error}");
        assert!(
            error.contains(&format!("expected redis+{kind}://[[user]")),
            "{error}"
        );
    }
    let error = RedisNode::open("redis-cluster://a")
        .unwrap_err()
        .to_string();
    assert!(error.contains("redis+cluster"), "{error}");
}

/// Each pair of marks stands inside the password.
#[test]
fn a_password_anywhere_in_a_cluster_or_sentinel_url_is_never_shown() {
    let marks = "/?#@%:,;=&+ []";
    let pairs = marks
        .chars()
        .flat_map(|one| marks.chars().map(move |other| (one, other)));
    let [start, end] = ENDS;
    for (one, other) in pairs {
        for password in [
            format!("{start}{one}{other}{end}"),
            format!("{start}{one}{end}{other}"),
        ] {
            for template in [
                "redis+cluster://me:PW@a,b",
                "redis+cluster://a,:PW@b:x",
                "redis+cluster://a:1,b:2?password=PW",
                "redis+sentinel://:PW@a/locks",
                "redis+sentinel://:PW@a/locks?sentinel_password=PW",
                "redis+sentinel://a/locks?sentinel_password=PW&other=1",
                "redis+sentinel://a/locks?password=PW",
                "redis+sentinel://a/locks&sentinel_password=PW",
                "redis+sentinel://a?sentinel_password=PW",
                "redis+sentinel://a:1,b:2,password=PW",
                "redis+sentinl://a/locks?sentinel_password=PW",
                "a/locks?sentinel_password=PW",
            ] {
                let url = template.replace("PW", &password);
                let shown = match RedisNode::open(&url) {
                    Ok(node) => format!("{} {node:?}", node.name()),
                    Err(error) => format!("{error} {error:?}"),
                };
                let shown = format!("{shown} {:?}", unguarded().nodes([&url]));
                assert!(
                    !shown.contains(start) && !shown.contains(end),
                    "{url}: {shown}"
                );
            }
        }
    }
}

/// Every character that can stand in a password, at every place, with and without user and
/// host.
#[test]
fn no_part_of_a_password_is_shown_however_the_url_is_spelled() {
    let marks = "/?#@%:,;=&+ []\\\"'<>{}|^`$!*()~ä\t";
    for mark in marks.chars() {
        let password = format!("qqq{mark}wwwwww{mark}");
        for place in [
            "@host:6379/0",
            "@host",
            "@host:port",
            "@",
            "@host/x?protocol=resp3",
            "",
        ] {
            for start in [
                "redis://me:",
                "redis://:",
                "rediss://me:",
                "redis:",
                "me:",
                ":",
                "unix:///run/x?pass=",
            ] {
                let url = format!("{start}{password}{place}");
                let shown = match RedisNode::open(&url) {
                    Ok(node) => format!("{} {node:?}", node.name()),
                    Err(error) => format!("{error} {error:?}"),
                };
                assert!(
                    !shown.contains("qqq") && !shown.contains("wwwwww"),
                    "{url}: {shown}"
                );
            }
        }
    }
}

#[test]
fn a_servers_echo_loses_the_user_and_the_password() {
    let shown = |text| redlock::internals::without_login(text, Some("app"), Some("s3cret"));
    assert_eq!(
        shown("ERR 'app' cannot apply s3cret"),
        "ERR '***' cannot apply ***"
    );
    assert_eq!(
        shown("NOPERM User other has no permissions to run 'eval'"),
        "NOPERM this user has no permissions to run 'eval'"
    );
}
