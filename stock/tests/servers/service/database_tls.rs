//! Certificates of the database that are wrong, or are renewed while an instance runs.

use std::time::{Duration, Instant};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;
use tempfile::TempDir;
use testkit::{SqlServer, eventually};

use super::database_hosts::{until_gauge, up};
use crate::support::program::Service;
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
        let cert = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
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

    async fn server(&self) -> SqlServer {
        let mut builder = SqlServer::builder();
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
