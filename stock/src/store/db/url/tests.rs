//! Valid and invalid URLs, and what is shown of them.

use std::assert_matches;

use super::*;

fn error(text: &str) -> String {
    text.parse::<DatabaseUrl>().unwrap_err().to_string()
}

#[test]
fn mysql_and_mariadb_urls_are_accepted_and_shown_without_the_login() {
    for scheme in ["mysql", "mariadb"] {
        let url: DatabaseUrl = format!("{scheme}://me:secret@db.example:3307/shop")
            .parse()
            .unwrap();
        assert_matches!(url, DatabaseUrl::MySql(_));
        assert_eq!(url.to_string(), format!("{scheme}://db.example:3307/shop"));
        assert!(!format!("{url:?}").contains("secret"));
    }
}

#[test]
fn a_password_that_has_become_part_of_a_valid_url_is_not_shown() {
    for text in [
        "mysql://host/d -psecret",
        "mysql://host/d;password=secret",
        "mysql://host:1 -p@se/cret",
        "mysql://stock%3Asecret@host/d",
        "mysql://host/shop,secret",
        "sqlite:shop.db -psecret",
    ] {
        let url: DatabaseUrl = text.parse().unwrap();
        assert!(!format!("{url} {url:?}").contains("cret"), "{url}");
    }
}

#[test]
fn every_form_of_sqlite_url_gives_the_right_file_path() {
    let on_drive = if cfg!(windows) { "C:/x.db" } else { "/C:/x.db" };
    for (text, path) in [
        ("sqlite:stock.db", "stock.db"),
        ("sqlite://stock.db", "stock.db"),
        ("sqlite:/var/stock.db", "/var/stock.db"),
        ("sqlite:///var/stock.db?mode=rwc", "/var/stock.db"),
        ("sqlite:my%20shop#1.db", "my%20shop#1.db"),
        ("sqlite:file:my%20shop.db#1", "my shop.db"),
        ("sqlite:file:///var/stock.db?mode=rw", "/var/stock.db"),
        ("sqlite:file://localhost/var/stock.db", "/var/stock.db"),
        ("sqlite:file:file:stock.db", "file:file:stock.db"),
        ("sqlite:file:caf%E9.db", "file:caf%E9.db"),
        ("sqlite:C:/x.db", "C:/x.db"),
        ("sqlite:///C:/x.db", on_drive),
        ("sqlite:file:///C%3A/x.db", on_drive),
        #[cfg(windows)]
        ("sqlite:file://C:/x.db", "C:/x.db"),
        #[cfg(windows)]
        (r"sqlite:\\?\C:\x.db", r"C:\x.db"),
    ] {
        let Ok(DatabaseUrl::Sqlite(url)) = text.parse() else {
            panic!("{text} was refused");
        };
        assert_eq!(url.path, PathBuf::from(path));
    }
}

#[test]
fn an_invalid_database_url_is_rejected_with_the_reason() {
    assert!(error("sqlite::memory:").contains("in-memory"));
    assert!(error("sqlite:").contains("names no file"));
    assert!(error("sqlite:file:#1").contains("names no file"));
    assert!(error("sqlite:file:%3Amemory%3A").contains("in-memory"));
    assert!(error("postgres://h/d").contains("no supported scheme"));
    assert!(error("stock.db").contains("no supported scheme"));
    assert!(error("mysql://root@localhost:3306").contains("names no database"));
    assert!(error("mysql://root@h/d?ssl_mode=REQUIRED").contains("parameter 1 is unknown"));
    assert!(error("mysql://root:YWJj==@h/d?ssl_mode=REQUIRED").contains("parameter 1 is unknown"));
    assert!(error("mysql://root@h/d?ssl-mode=maybe").contains("cannot be read"));
    assert!(error("postgres://h/d").contains(ALLOWED));
}

#[test]
fn the_error_for_an_unencoded_url_password_explains_percent_encoding() {
    for text in [
        "mysql://stock:a/b@host/d",
        "mysql://stock:a?b@host/d",
        "mysql://stock:a#b@host/d",
        "mysql://u:1/b@h/d",
    ] {
        let message = error(text);
        assert!(
            message.contains("/ as %2F") && message.contains("DATABASE_PASSWORD"),
            "{message}"
        );
        assert!(!message.contains("invalid port"), "{message}");
    }
    assert!("mysql://stock:a%2Fb@host/d".parse::<DatabaseUrl>().is_ok());
    assert!(
        "mysql://stock:b@host/d?ssl-ca=/etc/a@b.pem"
            .parse::<DatabaseUrl>()
            .is_ok()
    );
}

#[test]
fn errors_for_malformed_database_urls_never_show_the_password() {
    for text in [
        "mysql:secret://me@host/d",
        "mysql://me:se/cret@host/d",
        "mysql://me:se?cret@host/d",
        "mysql://me:se#cret@host/d",
        "mysql://me:12?cret@host/d",
        "mysql://me:12/cret@host/d",
        "mysql://me:p@x/cret@host/d",
        "mysql://me:p@x/d?cret@host/d",
        "mysql://me:se%cret@host:x/d",
        "mysql://me:se@cret@host:99999999/d",
        "mysql://me:secret@host:99999999/d",
        "postgres://me:secret@host/d",
        "me:secret@host/d",
        "me:se://cret@host/d",
        "mysql://me:secret@host",
        "mysql://me:secret@host/d?ssl-mode=secret",
        "mysql://me:secret==@host",
        "mysql://host -psecret",
        "mysql://host/d -pse?cret",
        "mysql://host/d;password=se?cret",
        "mysql://host/d?tls -psecret",
        "sqlite:host.db?key=secret",
    ] {
        let message = error(text);
        assert!(!message.contains("cret"), "{message}");
        assert!(message.contains(ALLOWED), "{message}");
    }
}

#[test]
fn each_host_in_a_multi_host_database_url_has_its_own_port() {
    let text = "mysql://me:a,b@db1:3305,db2,[::1]:3307/shop?ssl-mode=required";
    let Ok(DatabaseUrl::MySql(url)) = text.parse() else {
        panic!("it was refused");
    };
    let hosts = url.connect_options_per_host();
    let hosts = hosts.iter().map(|it| (it.get_host(), it.get_port()));
    let expected = [("db1", 3305), ("db2", 3306), ("[::1]", 3307)];
    assert_eq!(hosts.collect::<Vec<_>>(), expected);
    assert_eq!(url.shown, "mysql://db1:3305,db2,[::1]:3307/shop");
    for hosts in ["a,", "a,,b", "a,b:x", "a, b"] {
        let message = error(&format!("mysql://me@{hosts}/d"));
        assert!(message.contains("NAME:PORT"), "{message}");
    }
    assert!(error("mysql://me@a,b/d?socket=/run/x").contains("several hosts"));
}
