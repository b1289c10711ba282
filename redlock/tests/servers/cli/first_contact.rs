//! Following an error literally leads to a lock on a server with a password or TLS.

use futures_util::future::join_all;
use testkit::{Delivery, Direction, Proxy, RedisServer};

use crate::support::command;
use crate::support::logins::{check_login_advice, run_job, word_after};
use crate::support::secrets::{ENDS, output_without_passwords};
use crate::support::tls::TlsServer;

#[tokio::test]
async fn the_advice_for_a_rejected_login_gets_the_lock() {
    for database in ["", "/3"] {
        let server = RedisServer::start().await.unwrap();
        check_login_advice(&server, &(server.url() + database), &[]).await;
    }
    let tls = TlsServer::start().await;
    check_login_advice(&tls.server, &tls.url, &["--cacert", &tls.cert]).await;
}

#[tokio::test]
async fn the_advice_for_a_tls_port_that_ignores_plain_text_gets_the_lock() {
    const TLS_HANDSHAKE: u8 = 22;
    let tls = TlsServer::start().await;
    let mut is_tls = None;
    let ignore_plain_text = move |direction, bytes: &mut Vec<u8>| {
        if direction == Direction::Requests && !*is_tls.get_or_insert(bytes[0] == TLS_HANDSHAKE) {
            bytes.clear();
        }
        Delivery::Whole
    };
    let port = word_after("://", &tls.url).parse().unwrap();
    let silent = Proxy::with_hook(port, ignore_plain_text).await;
    let address = silent.addr();
    let kinds = [("", ""), ("+cluster", ""), ("+sentinel", "/locks")];
    let runs = kinds.map(async |(kind, path)| {
        let error = run_job(&format!("redis{kind}://{address}{path}"), &[], 69).await;
        assert_eq!(word_after("write ", &error), format!("rediss{kind}://"));
    });
    let url = format!("redis://{address}");
    let list = output_without_passwords(&["list"], Some(&url), &[69]);
    let (_, error) = tokio::join!(join_all(runs), list);
    let advised = format!("{}{address}", word_after("write ", &error));
    run_job(&advised, &["--cacert", &tls.cert], 0).await;
}

#[tokio::test]
async fn the_advice_for_a_providers_address_gets_the_lock() {
    let tls = TlsServer::start().await;
    let key = ENDS.join("+") + "=";
    command(&tls.server, &["CONFIG", "SET", "requirepass", &key]).await;
    let (address, trust) = (word_after("://", &tls.url), ["--cacert", &tls.cert]);
    for given in [
        address.to_owned(),
        format!("{address},password={key},ssl=True,abortConnect=False"),
        format!("redis://{address},Ssl=true,Password={key}"),
        format!("redis-cli --tls -u redis://default:{key}@{address}"),
        format!("redis-cli -h 127.0.0.1 -a {key} --tls"),
        "https://127.0.0.1".to_owned(),
    ] {
        let error = run_job(&given, &trust, 64).await;
        let advised = word_after(" rediss://", &error).replace("HOST:PORT", address);
        let advised = advised.replace("PASSWORD", &key);
        run_job(&format!("rediss://{advised}"), &trust, 0).await;
    }
}

#[tokio::test]
async fn the_advice_for_the_wrong_kind_of_url_keeps_tls() {
    let tls = TlsServer::start().await;
    for (kind, path) in [("+cluster://", ""), ("+sentinel://", "/locks")] {
        let url = tls.url.replace("://", kind) + path;
        let error = run_job(&url, &["--cacert", &tls.cert], 69).await;
        assert_eq!(word_after("write ", &error), "rediss://");
    }
}

#[tokio::test]
async fn the_advice_for_a_unix_socket_with_a_password_gets_the_lock() {
    let folder = tempfile::tempdir().unwrap();
    let socket = format!("{}/redis.sock", folder.path().display());
    let builder = RedisServer::builder().arg("--unixsocket").arg(&socket);
    let server = builder.start().await.unwrap();
    command(&server, &["CONFIG", "SET", "requirepass", "secret"]).await;
    let url = format!("unix://{socket}");
    let error = run_job(&url, &[], 69).await;
    let login = word_after("end of the URL: ", &error).replace("PASSWORD", "secret");
    run_job(&(url + &login), &[], 0).await;
}
