//! The unit files of the manual are valid, and their commands work.

use testkit::RedisServer;
use testkit::documents::Document;
use tokio::process::Command;

use crate::support::cli::{Notes, assert_status, output, stderr, stdout, unconfigured_command};

const NODES: &str = "redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3";

/// Returns the name and the text of each unit.
fn units() -> Vec<(String, String)> {
    let page = Document::read("redlock/docs/command.md");
    let units = page.in_language("ini").map(|block| {
        let path = block.text.lines().next().unwrap();
        let name = path.strip_prefix("# /etc/systemd/system/").unwrap();
        (name.to_owned(), block.text.clone())
    });
    units.collect()
}

#[tokio::test]
async fn systemd_accepts_the_documented_unit_files_without_a_warning() {
    let folder = Notes::new();
    let mut verify = Command::new("systemd-analyze");
    verify.arg("verify");
    for (name, text) in units() {
        let text = text.replace("/usr/local/bin/redlock", env!("CARGO_BIN_EXE_redlock"));
        std::fs::write(folder.path(&name), text).unwrap();
        verify.arg(folder.path(&name));
    }
    let verified = output(verify).await;
    assert_status(&verified, 0);
    // systemd only warns of unknown settings and values, and also of the host's own units.
    let ours = folder.path("").display().to_string();
    assert!(!stderr(&verified).contains(&ours), "{verified:?}");
}

/// Each service gets new servers, and no setting that its unit does not have.
#[tokio::test]
async fn each_documented_systemd_service_runs_its_job_and_sets_kill_mode_mixed() {
    let mut services = units();
    services.retain(|(name, _)| name.ends_with(".service"));
    assert!(!services.is_empty());
    for (name, text) in services {
        assert!(text.contains("\nKillMode=mixed\n"), "{name}");
        let has_no_start_limit = text.contains("\nStartLimitIntervalSec=0\n");
        assert!(has_no_start_limit || !text.contains("\nRestart="), "{name}");
        assert!(text.contains(NODES), "{name}");
        let servers = RedisServer::fleet(3).await.unwrap();
        let urls: Vec<_> = servers.iter().map(RedisServer::url).collect();
        let text = text.replace(NODES, &urls.join(","));
        let variables = text
            .lines()
            .filter_map(|line| line.strip_prefix("Environment=")?.split_once('='));
        let (_, start) = text
            .split_once("ExecStart=/usr/local/bin/redlock ")
            .unwrap();
        let (options, _job) = start.split_once(" -- ").unwrap();
        let args: Vec<_> = options.split(' ').chain(["--", "echo", "ran"]).collect();
        let mut service = unconfigured_command(&args);
        service.envs(variables);
        let ran = output(service).await;
        assert_status(&ran, 0);
        assert_eq!(stdout(&ran), "ran\n", "{name}");
    }
    let help = stdout(&output(unconfigured_command(&["run", "--help"])).await);
    assert!(help.contains("KillMode=mixed"), "{help}");
}
