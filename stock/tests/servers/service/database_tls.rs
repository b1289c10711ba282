//! Certificates of the database that are wrong, or are renewed while an instance runs.

use std::time::{Duration, Instant};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;
use tempfile::TempDir;
use testkit::{SilentHost, SqlServer, eventually};

use super::database_hosts::{until_gauge, up};
use crate::support::program::{Service, run};
use crate::support::service::Client;

/// The files of an authority, and of a certificate that both the server and its clients show.
struct Certificates(TempDir);

impl Certificates {
    fn new() -> Self {
        let certificates = Self(TempDir::new().unwrap());
        certificates.renew();
        certificates
    }

    /// Replaces all files. The new authority has another key.
    fn renew(&self) {
        let mut ca = CertificateParams::default();
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.distinguished_name.push(DnType::CommonName, "authority");
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let cert =
            CertificateParams::new(["127.0.0.1", SilentHost::NAME].map(str::to_owned)).unwrap();
        let cert = cert.signed_by(&key, &ca).unwrap();
        let write = |name, pem| std::fs::write(self.0.path().join(name), pem).unwrap();
        write("ssl-ca", ca.pem());
        write("ssl-cert", cert.pem());
        write("ssl-key", key.serialize_pem());
    }

    /// The server and the URL have the same names for these options.
    fn options(&self) -> [String; 3] {
        let option = |name| format!("{name}={}", self.0.path().join(name).display());
        ["ssl-ca", "ssl-cert", "ssl-key"].map(option)
    }

    fn authority(&self) -> String {
        self.0.path().join("ssl-ca").display().to_string()
    }

    async fn server(&self) -> SqlServer {
        let addresses = format!("--bind-address=127.0.0.1,{}", SilentHost::ADDRESSES[1]);
        let mut builder = SqlServer::builder().arg(addresses);
        for option in self.options() {
            builder = builder.arg(format!("--{option}"));
        }
        let server = builder.start().await.unwrap();
        let user = "CREATE USER clerk@'%' REQUIRE X509; GRANT ALL ON test.* TO clerk@'%'";
        server.query("", user).await.unwrap();
        server
    }

    async fn serve(&self, hosts: &str) -> Service {
        let options = self.options().join("&");
        let url = format!("mysql://clerk@{hosts}/test?ssl-mode=verify_identity&{options}");
        Service::start(&[("DATABASE_URL", &url)]).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewed_database_ca_and_client_certificate_need_no_instance_restart() {
    let certificates = Certificates::new();
    let server = certificates.server().await;
    let host = server.addr().to_string();
    let single = certificates.serve(&host).await;
    let list = certificates.serve(&format!("{host},{host}")).await;
    Client::new(single.url()).make(1, 0).await;
    server.kill().await.unwrap();
    certificates.renew();
    server.restart().await.unwrap();
    for service in [single, list] {
        let client = Client::new(service.url());
        let add = async || client.change(1, "add", json!({"quantity": 1})).await;
        eventually(async || add().await.status == 200).await;
        until_gauge(&service, &up(&server), 1).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_with_a_wrong_certificate_is_down_and_is_tried_less_and_less_often() {
    let [right, wrong] = [Certificates::new(), Certificates::new()];
    let (primary, standby) = tokio::join!(right.server(), wrong.server());
    let broken_handshakes = async || {
        let rows = standby.query("", "SHOW GLOBAL STATUS LIKE 'Aborted_connects'");
        let count = rows.await.unwrap().remove(0).remove(1);
        count.unwrap().parse::<u32>().unwrap()
    };
    let hosts = format!("{},{}", primary.addr(), standby.addr());
    let service = right.serve(&hosts).await;
    eventually(async || broken_handshakes().await >= 2).await;
    let began = Instant::now();
    let before = broken_handshakes().await;
    tokio::time::sleep(Duration::from_secs(4)).await;
    let attempts = broken_handshakes().await - before;
    // Each pause is twice as long as the one before it.
    let most = began.elapsed().as_secs().ilog2() + 1;
    assert!(attempts <= most, "{attempts} attempts");
    until_gauge(&service, &up(&standby), 0).await;
    until_gauge(&service, &up(&primary), 1).await;
}

/// Returns the error of `stock migrate`, if it fails.
async fn migrate(url: &str, variables: &[(&str, &str)]) -> Option<String> {
    let output = run(&["migrate", "--database-url", url], variables).await;
    (!output.status.success()).then(|| String::from_utf8(output.stderr).unwrap())
}

async fn assert_fails(url: &str, variables: &[(&str, &str)], words: &str) {
    let said = migrate(url, variables).await.expect(url);
    assert!(
        said.contains(words) && !said.contains("unavailable"),
        "{url}: {said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn ssl_ca_alone_verifies_the_server() {
    let [right, wrong] = [Certificates::new(), Certificates::new()];
    let (server, plain) = tokio::join!(
        right.server(),
        SqlServer::builder().arg("--skip-ssl").start()
    );
    let url = |server: &SqlServer, file: &str| format!("{}?ssl-ca={file}", server.url("test"));
    assert_eq!(migrate(&url(&server, &right.authority()), &[]).await, None);
    assert_fails(&url(&server, &wrong.authority()), &[], "unknown authority").await;
    assert_fails(
        &url(&plain.unwrap(), &right.authority()),
        &[],
        "turn TLS on",
    )
    .await;
    let by_name = url(&server, &right.authority()).replace("127.0.0.1", "localhost");
    assert_fails(&by_name, &[], "not issued for the host").await;
    assert_fails(
        &url(&server, "/nowhere.pem"),
        &[],
        "`ssl-ca` cannot be read",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ssl_ca_verifies_the_server_next_to_a_weaker_mode() {
    let [right, wrong] = [Certificates::new(), Certificates::new()];
    let server = right.server().await;
    let url = |parameters: &str, certificates: &Certificates| {
        let file = certificates.authority();
        format!("{}?{parameters}={file}", server.url("test"))
    };
    for parameters in [
        "ssl-mode=REQUIRED&ssl-ca",
        "ssl-mode=PREFERRED&ssl-ca",
        "sslmode=required&sslca",
    ] {
        assert_fails(&url(parameters, &wrong), &[], "unknown authority").await;
        assert_eq!(migrate(&url(parameters, &right), &[]).await, None);
    }
    let disabled = url("ssl-mode=DISABLED&ssl-ca", &right);
    assert_fails(&disabled, &[], "remove one of them").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_ca_trusts_only_the_named_authority() {
    let [public, own] = [Certificates::new(), Certificates::new()];
    let server = public.server().await;
    let url = |file: &str| format!("{}?ssl-mode=VERIFY_CA&ssl-ca={file}", server.url("test"));
    let (public_file, own_file) = (public.authority(), own.authority());
    let system = [("SSL_CERT_FILE", &*public_file)];
    let folder = [
        ("SSL_CERT_FILE", &*own_file),
        ("SSL_CERT_DIR", public.0.path().to_str().unwrap()),
    ];
    for variables in [&[][..], &system, &folder] {
        assert_fails(&url(&own_file), variables, "set SSL_CERT_FILE").await;
    }
    let without_file = format!("{}?ssl-mode=VERIFY_CA", server.url("test"));
    assert_fails(&without_file, &system, "set SSL_CERT_FILE").await;
    assert_fails(&url(&own_file), &folder[..1], "unknown authority").await;
    assert_eq!(migrate(&url(&public_file), &system).await, None);
}

/// A self-signed certificate of version 1, as PEM. Its signature
/// no longer matches, but no client gets far enough to check it.
fn version_1_certificate(key: &KeyPair) -> String {
    const VERSION_3: [u8; 5] = [0xa0, 3, 2, 1, 2];
    let mut der = CertificateParams::default()
        .self_signed(key)
        .unwrap()
        .der()
        .to_vec();
    let field = der.windows(5).position(|bytes| bytes == VERSION_3).unwrap();
    der[field + 4] = 0;
    pem::encode(&pem::Pem::new("CERTIFICATE", der))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_certificate_and_an_unsupported_login_name_their_remedies() {
    let certificates = Certificates::new();
    let server = certificates.server().await;
    let user = "INSTALL SONAME 'auth_ed25519';
        CREATE USER ed@'%' IDENTIFIED VIA ed25519 USING PASSWORD('pw')";
    server.query("", user).await.unwrap();
    let url = format!("mysql://ed:pw@{}/test", server.addr());
    assert_fails(&url, &[], "mysql_native_password").await;

    let key = KeyPair::generate().unwrap();
    let write = |name, pem| std::fs::write(certificates.0.path().join(name), pem).unwrap();
    write("ssl-key", key.serialize_pem());
    write("ssl-cert", version_1_certificate(&key));
    server.query("", "FLUSH SSL").await.unwrap();
    assert_fails(&server.url("test"), &[], "issue one of version 3").await;
}

#[cfg(feature = "long-tests")]
mod containers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_errors_of_mysql_with_its_own_certificate_name_their_remedies() {
        let server = SqlServer::container_mysql9().await.unwrap();
        let folder = TempDir::new().unwrap();
        let file = folder.path().join("ca.pem").display().to_string();
        let directory = server
            .query("", "SELECT @@datadir")
            .await
            .unwrap()
            .remove(0)
            .remove(0)
            .unwrap();
        let source = format!("{}:{directory}ca.pem", server.container_name().unwrap());
        assert!(
            std::process::Command::new("docker")
                .args(["cp", &source, &file])
                .status()
                .unwrap()
                .success()
        );
        let url = |mode| format!("{}?ssl-mode={mode}&ssl-ca={file}", server.url("test"));
        for mode in ["VERIFY_IDENTITY", "REQUIRED", "PREFERRED"] {
            assert_fails(&url(mode), &[], "The one that MySQL generates").await;
        }
        assert_eq!(
            migrate(&url("VERIFY_CA"), &[("SSL_CERT_FILE", &file)]).await,
            None
        );

        let user =
            "CREATE USER clerk IDENTIFIED BY 'pw' FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1";
        server.query("", user).await.unwrap();
        let wrong = format!("mysql://clerk:no@{}/test", server.addr());
        assert_fails(&wrong, &[], "ACCOUNT UNLOCK").await;
        server
            .query("", "SET GLOBAL require_secure_transport = ON")
            .await
            .unwrap();
        let plain = format!("{}?ssl-mode=DISABLED", server.url("test"));
        assert_fails(&plain, &[], "remove ssl-mode=DISABLED").await;
    }
}

#[cfg(feature = "long-tests")]
mod system {
    mod several_addresses {
        use super::super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn the_second_address_of_a_name_is_verified_by_that_name() {
            let certificates = Certificates::new();
            let server = certificates.server().await;
            let host = SilentHost::new(server.port()).await.unwrap();
            let url = server.url("test").replace("127.0.0.1", SilentHost::NAME);
            let url = format!(
                "{url}?ssl-mode=VERIFY_IDENTITY&ssl-ca={}",
                certificates.authority()
            );
            let service = Service::start_with_host(&host, &[("DATABASE_URL", &url)]).await;
            service.client.make(1, 5).await;
        }
    }
}
