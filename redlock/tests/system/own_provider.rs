//! Builds and runs `own_provider/program.rs` outside the workspace, whose other crates enable ring.

use std::fs;
use std::path::Path;
use std::process::Output;

use testkit::documents::root;
use tokio::process::Command;

use crate::support::cli::{assert_status, stderr, stdout};
use crate::support::tls::TlsServer;

/// Runs the program with this entry for rustls in its manifest.
async fn run_with(rustls: &str, server: &TlsServer) -> Output {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("own-provider");
    fs::create_dir_all(folder.join("src")).unwrap();
    let manifest = format!(
        "[workspace]\n[package]\nname = 'own-provider'\nedition = '2024'\n\
         [profile.dev]\ndebug = false\n\
         [dependencies]\nrustls = {rustls}\n\
         redlock = {{ path = {:?}, features = ['tls-no-provider'] }}\n",
        env!("CARGO_MANIFEST_DIR")
    );
    fs::write(folder.join("Cargo.toml"), manifest).unwrap();
    fs::write(
        folder.join("src/main.rs"),
        include_str!("own_provider/program.rs"),
    )
    .unwrap();
    fs::copy(root().join("Cargo.lock"), folder.join("Cargo.lock")).unwrap();
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["run", "--quiet", "--", &server.url, &server.cert]);
    cargo.current_dir(folder).kill_on_drop(true);
    cargo.output().await.unwrap()
}

#[tokio::test]
#[ignore = "builds the default provider of rustls, which takes minutes"]
async fn a_program_with_its_own_rustls_provider_can_lock_over_tls() {
    let server = TlsServer::start().await;
    let output = run_with("'0.23'", &server).await;
    assert_status(&output, 0);
    let said = stdout(&output);
    assert!(said.ends_with("locked\n+PONG\n"), "{said}");
    for feature in ["cluster", "sentinel"] {
        assert!(
            said.contains(&format!("needs the feature `{feature}`")),
            "{said}"
        );
    }
    assert!(stderr(&output).contains("`let _guard = "), "{output:?}");

    let output = run_with("{ version = '0.23', default-features = false }", &server).await;
    assert_status(&output, 1);
    assert!(
        stderr(&output).contains("`install_default()`"),
        "{output:?}"
    );
}
