//! A name server that takes three seconds. A preloaded library delays the look-up of `localhost`.
#![cfg(target_os = "linux")]

use testkit::RedisServer;
use tokio::process::Command;

use crate::support::cli::{Notes, assert_status, output, stderr, unconfigured_command};

const LIBRARY: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const void *hints, void *found) {
    int (*real)(const char *, const char *, const void *, void *) = dlsym(RTLD_NEXT, "getaddrinfo");
    sleep(3);
    return real(name, service, hints, found);
}
"#;

#[tokio::test]
async fn a_slow_dns_lookup_is_reported_on_timeout_and_a_longer_wait_runs_the_job() {
    let notes = Notes::new();
    let (source, library) = (notes.path("slow.c"), notes.path("slow.so"));
    std::fs::write(&source, LIBRARY).unwrap();
    let mut compiler = Command::new("cc");
    compiler
        .args(["-shared", "-fPIC", "-o"])
        .args([&library, &source]);
    compiler.arg("-ldl");
    assert_status(&output(compiler).await, 0);
    let server = RedisServer::start().await.unwrap();
    let run = async |options: &[&str]| {
        let mut run = unconfigured_command(&[&["run", "job"], options, &["--", "true"]].concat());
        run.env(
            "REDLOCK_NODES",
            format!("redis://localhost:{}", server.port()),
        )
        .env("REDLOCK_RESTART_GUARD", "off")
        .env("LD_PRELOAD", &library);
        output(run).await
    };

    assert_status(&run(&["--wait", "30s"]).await, 0);
    assert_status(&run(&["--wait", "0", "--node-timeout", "8s"]).await, 0);
    let impatient = run(&["--wait", "0", "--node-timeout", "2s"]).await;
    assert_status(&impatient, 69);
    let said = stderr(&impatient);
    assert!(said.contains("the host name lookup"), "{said}");
}
