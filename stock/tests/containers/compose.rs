//! The whole system as `docker compose up` starts it: the project's compose file and Dockerfile,
//! with the program that the tests are built with and the libraries of this machine, on free ports.

use std::collections::HashMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::documents::{Document, root};
use testkit::eventually;

use crate::support::http::http_client;
use crate::support::program::STOCK;

/// The token of the compose file.
const TOKEN: &str = "for-a-machine-of-ones-own";

/// The token that Prometheus sends.
const MONITOR_TOKEN: &str = include_str!("../../../config/token");

/// The containers, network, volumes and image of a test. A shell removes them when this value is
/// dropped or the process ends, even if it is killed.
struct Project {
    name: String,
    context: TempDir,
    remover: Child,
}

impl Project {
    fn new() -> Self {
        let name = format!("stock-test-{}", std::process::id());
        let context = TempDir::new().unwrap();
        let remover = Self::remover(&name, context.path());
        Self {
            name,
            context,
            remover,
        }
    }

    fn remover(name: &str, context: &Path) -> Child {
        let mut down = compose(
            name,
            context,
            &["down", "--volumes", "--remove-orphans", "--timeout", "1"],
        );
        let words: Vec<_> = std::iter::once(down.get_program())
            .chain(down.get_args())
            .map(Into::into)
            .collect();
        let mut shell = Command::new("sh");
        shell
            .args([
                "-c",
                "read -r _; \"$@\"; docker rmi --force \"$STOCK_IMAGE\"",
                "sh",
            ])
            .args::<_, std::ffi::OsString>(words);
        shell.envs(
            down.get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        shell.current_dir(down.current_dir(root()).get_current_dir().unwrap());
        // Ctrl-C goes to the process group of the test. The shell must survive it.
        std::os::unix::process::CommandExt::process_group(&mut shell, 0);
        shell
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Builds the image from the Dockerfile and this program, and starts all services.
    async fn up(&self) {
        let place = self.context.path().join("target/release");
        std::fs::create_dir_all(&place).unwrap();
        std::fs::write(
            self.context.path().join("Dockerfile"),
            self.dockerfile().await,
        )
        .unwrap();
        std::fs::copy(STOCK, place.join("stock")).unwrap();
        let command = documented_command("docker compose up");
        // Compose 1 has no `--wait`.
        let args: Vec<_> = command
            .split_whitespace()
            .skip(2)
            .filter(|arg| *arg != "--wait" || has_plugin())
            .collect();
        self.compose(&args).await;
    }

    /// The project's Dockerfile, changed so that the program uses the libraries of this machine.
    /// Those libraries may be newer than the image's. The program then needs nothing from its base
    /// image, so the test uses the Debian that `cargo xtask test` pulls.
    async fn dockerfile(&self) -> String {
        let folder = self.context.path().join("host");
        std::fs::create_dir(&folder).unwrap();
        let mut ldd = Command::new("ldd");
        ldd.arg(STOCK);
        for library in self
            .run(ldd)
            .await
            .split_whitespace()
            .filter(|word| word.starts_with('/'))
            .map(Path::new)
        {
            std::fs::copy(library, folder.join(library.file_name().unwrap())).unwrap();
        }
        let script =
            "#!/bin/sh\nexec /host/ld-* --library-path /host /usr/local/bin/stock \"$@\"\n";
        std::fs::write(folder.join("stock"), script).unwrap();
        std::fs::set_permissions(folder.join("stock"), PermissionsExt::from_mode(0o755)).unwrap();
        let (dockerfile, stage) = (include_str!("../../../Dockerfile"), "FROM base AS host\n");
        assert!(dockerfile.contains(stage), "{dockerfile}");
        let dockerfile = dockerfile.replace("FROM ${BASE}", "FROM debian:bookworm-slim");
        dockerfile.replace(
            stage,
            &format!("{stage}COPY host /host\nENV PATH=/host:$PATH\n"),
        )
    }

    /// Runs the documented demo on the servers of this project, and returns its output. The default
    /// ports of the compose file are replaced in a copy of `.env.sample`.
    async fn demo(&self) -> String {
        let mut published = HashMap::new();
        for service in [
            "mysql", "cache", "redis-1", "redis-2", "redis-3", "redis-4", "redis-5",
        ] {
            let (default, inner) = ports(service);
            let address = self.address(service, inner).await;
            published.insert(default, address.rsplit_once(':').unwrap().1.to_owned());
        }
        let sample = with_ports(include_str!("../../../.env.sample"), &published);
        std::fs::write(self.context.path().join(".env.sample"), sample).unwrap();
        let command = documented_command("(set -a")
            .replace("stock demo", "target/release/stock demo --seconds 1");
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &command])
            .current_dir(&self.context)
            .env_clear();
        self.run(shell).await
    }

    /// Runs the documented import in a container of this project.
    async fn import(&self) {
        let command = documented_command("docker compose exec");
        let (command, file) = command.split_once('<').unwrap();
        let args: Vec<_> = command.split_whitespace().skip(2).collect();
        let mut import = compose(&self.name, self.context.path(), &args);
        import.stdin(std::fs::File::open(root().join(file.trim())).unwrap());
        self.run(import).await;
    }

    /// Runs compose, and returns its output.
    async fn compose(&self, args: &[&str]) -> String {
        self.run(compose(&self.name, self.context.path(), args))
            .await
    }

    async fn docker(&self, args: &[&str]) -> String {
        let mut command = Command::new("docker");
        command.args(args);
        self.run(command).await
    }

    async fn run(&self, mut command: Command) -> String {
        let output: Output = tokio::task::spawn_blocking(move || command.output().unwrap())
            .await
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Returns the id of a service's container. Asks docker, because Compose 1 needs a second to
    /// start.
    async fn container(&self, service: &str) -> String {
        let label = |name, value| format!("--filter=label=com.docker.compose.{name}={value}");
        self.docker(&[
            "ps",
            "--quiet",
            &label("project", &*self.name),
            &label("service", service),
        ])
        .await
    }

    /// Returns the address on the host at which a port of a service is published.
    async fn address(&self, service: &str, port: &str) -> String {
        self.docker(&["port", &self.container(service).await, port])
            .await
    }

    /// A client for the published port of a service.
    async fn client(&self, service: &str) -> Instance {
        let place = self.address(service, "8080").await;
        Instance {
            url: format!("http://{place}"),
            http: http_client(),
        }
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let logs = compose(
                &self.name,
                self.context.path(),
                &["logs", "--tail", "15", "stock-1", "stock-2", "mysql"],
            )
            .output();
            eprintln!(
                "{}",
                logs.map(|logs| String::from_utf8_lossy(&logs.stdout).into_owned())
                    .unwrap_or_default()
            );
        }
        drop(self.remover.stdin.take());
        let _ = self.remover.wait();
    }
}

/// The command of deploying.md that begins like this, without its comment.
fn documented_command(start: &str) -> String {
    let page = Document::read("stock/docs/deploying.md");
    let command = page
        .block_commands()
        .find(|command| command.starts_with(start))
        .expect(start);
    command.split('#').next().unwrap().to_owned()
}

/// The default port of a service on the host, and its port in the container:
/// `${MYSQL_PORT:-3307}:3306`.
fn ports(service: &str) -> (&'static str, &'static str) {
    let variable = format!("${{{}_PORT:-", service.to_uppercase().replace('-', "_"));
    let (_, rest) = include_str!("../../../docker-compose.yml")
        .split_once(&variable)
        .expect(&variable);
    rest.split('"')
        .next()
        .and_then(|ports| ports.split_once("}:"))
        .unwrap()
}

/// Replaces port numbers in a text. The text must have each of them.
fn with_ports(text: &str, ports: &HashMap<&str, String>) -> String {
    assert!(
        ports.keys().all(|port| text.contains(port)),
        "one of {:?} is missing in {text}",
        ports.keys()
    );
    let parts = text
        .as_bytes()
        .chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
    let parts = parts.map(|part| str::from_utf8(part).unwrap());
    parts
        .map(|part| ports.get(part).map_or(part, String::as_str))
        .collect()
}

/// Whether `docker compose` exists.
fn has_plugin() -> bool {
    Command::new("docker")
        .args(["compose", "version"])
        .output()
        .is_ok_and(|output| output.status.success())
}

/// `docker compose`, or the older `docker-compose`, for this project.
fn compose(name: &str, context: &Path, args: &[&str]) -> Command {
    let is_plugin = has_plugin();
    let mut command = Command::new(if is_plugin {
        "docker"
    } else {
        "docker-compose"
    });
    if is_plugin {
        command.arg("compose");
    }
    command
        .current_dir(root())
        .args(["--project-name", name])
        .args(args);
    for port in [
        "STOCK_1", "STOCK_2", "CACHE", "MYSQL", "REDIS_1", "REDIS_2", "REDIS_3", "REDIS_4",
        "REDIS_5",
    ] {
        command.env(format!("{port}_PORT"), "0");
    }
    for unset in [
        "STOCK_API_TOKEN",
        "STOCK_TOKENS",
        "MYSQL_PASSWORD",
        "MYSQL_ROOT_PASSWORD",
        "STOCK_REPOSITORY",
        "STOCK_HOSTS",
        "STOCK_LOCK_TTL",
    ] {
        command.env_remove(unset);
    }
    command
        .env("STOCK_IMAGE", format!("{name}:latest"))
        .env("STOCK_BUILD_TARGET", "host");
    command
        .env("STOCK_BUILD_CONTEXT", context)
        .env("COMPOSE_DOCKER_CLI_BUILD", "0");
    command
}

/// An instance, through its published port.
struct Instance {
    url: String,
    http: reqwest::Client,
}

impl Instance {
    async fn ask(&self, method: Method, path: &str, body: Option<Value>) -> (u16, String) {
        let request = self
            .http
            .request(method, format!("{}{path}", self.url))
            .bearer_auth(TOKEN);
        let request = match body {
            Some(body) => request.json(&body),
            None => request,
        };
        let answer = request.send().await.unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    }

    async fn get(&self, path: &str) -> Value {
        let (status, text) = self.ask(Method::GET, path, None).await;
        assert_eq!(status, 200, "{text}");
        serde_json::from_str(&text).unwrap()
    }

    /// The status of `/metrics` for this token. `None` if the instance does not respond.
    async fn scrape(&self, token: &str) -> Option<u16> {
        let request = self.http.get(format!("{}/metrics", self.url));
        let response = request.bearer_auth(token).send().await.ok()?;
        Some(response.status().as_u16())
    }

    /// Waits until the path has this answer.
    async fn until_get_returns(&self, path: &str, expected: &Value) {
        eventually(async || {
            let (status, text) = self.ask(Method::GET, path, None).await;
            status == 200 && serde_json::from_str::<Value>(&text).unwrap() == *expected
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn compose_brings_up_a_system_that_works() {
    let project = Project::new();
    // Two builds of one tag collide on engines that run them concurrently.
    let config = project.compose(&["config"]).await;
    assert_eq!(config.matches(" build:\n").count(), 1, "{config}");
    project.up().await;
    let containers = [
        project.container("stock-1").await,
        project.container("stock-2").await,
    ];
    for container in &containers {
        let health = ["inspect", "--format", "{{.State.Health.Status}}", container];
        let is_healthy = async || {
            // Each check starts a program. Without a pause, the checks would keep a processor busy.
            tokio::time::sleep(Duration::from_millis(500)).await;
            project.docker(&health).await == "healthy"
        };
        eventually(is_healthy).await;
    }
    assert_image_has_no_default_database(&project, &containers[0]).await;
    let (first, second) = (
        project.client("stock-1").await,
        project.client("stock-2").await,
    );

    let (status, page) = first.ask(Method::GET, "/", None).await;
    assert!(
        status == 200 && page.contains("<title>stock · control room</title>"),
        "{page}"
    );
    let five_up = async |room: Value| {
        let nodes = room["nodes"].as_array().unwrap().clone();
        nodes.len() == 5 && nodes.iter().all(|node| node["state"] == "up")
    };
    eventually(async || five_up(first.get("/v1/room").await).await).await;
    let ready = json!({"status": "ready", "database": "up", "voting": 5, "quorum": 3});
    second.until_get_returns("/readyz", &ready).await;
    let stranger = http_client()
        .get(format!("{}/v1/room", first.url))
        .send()
        .await
        .unwrap();
    assert_eq!(stranger.status(), 401);
    assert_eq!(first.scrape(MONITOR_TOKEN).await, Some(200));

    let demo = project.demo().await;
    assert!(
        demo.contains("With protection, nothing was oversold"),
        "{demo}"
    );

    let record = json!({"product_id": 7, "stock": 10});
    assert_eq!(
        first
            .ask(Method::PUT, "/v1/stocks/1/0", Some(record))
            .await
            .0,
        201
    );
    let change = json!({"quantity": 3, "request_id": "once"});
    let (status, changed) = first
        .ask(Method::POST, "/v1/stocks/1/0/lock", Some(change.clone()))
        .await;
    assert_eq!(status, 200, "{changed}");
    let mut changed: Value = serde_json::from_str(&changed).unwrap();
    second.until_get_returns("/v1/stocks/1/0", &changed).await;
    let (_, again) = second
        .ask(Method::POST, "/v1/stocks/1/0/lock", Some(change))
        .await;
    (changed["replayed"], changed["holds"]) = (json!(true), json!([]));
    assert_eq!(
        serde_json::from_str::<Value>(&again).unwrap(),
        changed,
        "the other instance knows the request"
    );
    assert_eq!(second.get("/v1/stocks/1/0").await["locked_stock"], 3);

    // Both instances meet the record at once, so one of them sends its requests to the other.
    eventually(async || {
        let too_many = || Some(json!({"quantity": 99, "request_id": "too-many"}));
        let path = "/v1/stocks/1/0/lock";
        // A burst makes the record busy, however slow the machine is.
        let burst = [&first, &second].repeat(8).into_iter();
        let burst = burst.map(|instance| instance.ask(Method::POST, path, too_many()));
        for (status, text) in futures_util::future::join_all(burst).await {
            assert_eq!(status, 409, "{text}");
        }
        let rooms = [first.get("/v1/room").await, second.get("/v1/room").await];
        rooms.iter().any(|room| room["writers"] != json!([]))
    })
    .await;

    project.import().await;
    let mugs = second.get("/v1/stocks?sku=MUG").await;
    assert_eq!(mugs["items"][0]["available_stock"], 40, "{mugs}");

    assert_eq!(
        project.docker(&["exec", &containers[0], "id", "-u"]).await,
        "10001"
    );
    project.compose(&["stop", "stock-1"]).await;
    let status = ["inspect", "--format", "{{.State.ExitCode}}", &containers[0]];
    assert_eq!(project.docker(&status).await, "0", "it ends in good order");
    assert_eq!(second.get("/v1/stocks/1/0").await["locked_stock"], 3);

    for (variable, scope) in [("STOCK_API_TOKEN", ""), ("STOCK_TOKENS", "monitor:")] {
        assert_own_token_turns_public_ones_off(&project, variable, scope).await;
    }
}

/// Starts `stock-1` with another token in this variable.
async fn assert_own_token_turns_public_ones_off(project: &Project, variable: &str, scope: &str) {
    const OWN_TOKEN: &str = "a-token-that-no-other-machine-has";
    let args = ["up", "-d", "--no-deps", "stock-1"];
    let mut up = compose(&project.name, project.context.path(), &args);
    up.env(variable, format!("{scope}{OWN_TOKEN}"));
    project.run(up).await;
    let instance = project.client("stock-1").await;
    eventually(async || instance.scrape(OWN_TOKEN).await == Some(200)).await;
    for public in [TOKEN, MONITOR_TOKEN] {
        assert_eq!(
            instance.scrape(public).await,
            Some(401),
            "{variable}: {public}"
        );
    }
}

async fn assert_image_has_no_default_database(project: &Project, container: &str) {
    let image = project
        .docker(&["inspect", "--format", "{{.Image}}", container])
        .await;
    let run = ["run", "--rm", "--network", "none", &image, "migrate"];
    let output = tokio::process::Command::new("docker")
        .args(run)
        .output()
        .await
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(2) && said.contains("DATABASE_URL is not set"),
        "{output:?}"
    );
}
