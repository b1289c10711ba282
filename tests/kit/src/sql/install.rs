//! The installed MariaDB or MySQL, and how each creates a new data folder.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::error::StartError;
use crate::folder::Folder;
use crate::port::Port;
use crate::program;

/// Runs at every start, before the server listens. Root connects over TCP without a password. The
/// server listens on the loopback address only, and ends with the test.
const AT_START: &str = "CREATE USER IF NOT EXISTS 'root'@'127.0.0.1';
GRANT ALL ON *.* TO 'root'@'127.0.0.1' WITH GRANT OPTION;
CREATE DATABASE IF NOT EXISTS test;
";

/// An installed server.
#[derive(Debug, Clone)]
pub(crate) enum Installation {
    /// MariaDB, and the script that creates its system tables.
    MariaDb { server: PathBuf, install: PathBuf },
    /// MySQL, which creates its system tables itself.
    MySql { server: PathBuf },
}

impl Installation {
    /// The first installed server. MariaDB comes first, because it starts faster and needs less
    /// memory.
    pub(crate) fn find() -> Option<Self> {
        let install = program::find(&["mariadb-install-db", "mysql_install_db"]);
        match (
            program::find(&["mariadbd"]),
            install,
            program::find(&["mysqld"]),
        ) {
            (Some(server), Some(install), _) => Some(Self::MariaDb { server, install }),
            (_, Some(install), Some(server)) if is_mariadb(&server) => {
                Some(Self::MariaDb { server, install })
            }
            (_, _, Some(server)) if !is_mariadb(&server) => Some(Self::MySql { server }),
            _ => None,
        }
    }

    /// The path of the server program.
    pub(crate) fn server(&self) -> &Path {
        match self {
            Self::MariaDb { server, .. } | Self::MySql { server } => server,
        }
    }

    /// Creates a new data folder in `folder`. This function owns the folder, so that it remains
    /// even if the caller is cancelled.
    pub(crate) async fn prepare(&self, folder: Folder) -> Result<Folder, StartError> {
        let this = self.clone();
        let work = move || this.prepare_now(folder.path()).map(|()| folder);
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(|error| StartError::io("making a data folder was cut short")(error.into()))?
    }

    fn prepare_now(&self, folder: &Path) -> Result<(), StartError> {
        fs::write(folder.join("start.sql"), AT_START)
            .map_err(StartError::io("cannot write the start script"))?;
        let template = self.template().map_err(StartError::io(
            "cannot find the SQL server or the test program",
        ))?;
        let failed = || StartError::io(format!("cannot use the template {}", template.display()));
        let lock = File::create(template.with_extension("lock")).map_err(failed())?;
        lock.lock().map_err(failed())?;
        if template.exists() {
            drop(lock);
            return copy_folder(&template, &folder.join("data")).map_err(failed());
        }
        self.initialize(folder)?;
        // Copies and then renames, so that a killed process leaves no incomplete template.
        let partial = template.with_extension("partial");
        copy_folder(&folder.join("data"), &partial)
            .and_then(|()| fs::rename(&partial, &template))
            .map_err(failed())
    }

    /// Returns the path of the template data folder. Tests copy the template, because creating
    /// system tables takes seconds. Each server binary has its own template, beside the test
    /// program.
    fn template(&self) -> io::Result<PathBuf> {
        let server = fs::metadata(self.server())?;
        Ok(std::env::current_exe()?.with_file_name(format!(
            "sql-template-{}-{}",
            server.len(),
            server.mtime()
        )))
    }

    /// Creates the system tables. NOTE: after a change of the arguments, the template must get
    /// another name.
    fn initialize(&self, folder: &Path) -> Result<(), StartError> {
        let mut command = match self {
            Self::MariaDb { install, .. } => {
                let mut command = Command::new(install);
                command.args([
                    "--no-defaults",
                    "--auth-root-authentication-method=normal",
                    "--skip-test-db",
                ]);
                // The default log has 96 MB. On a slow disk, writing it takes most of the time.
                command.arg("--innodb-log-file-size=24M");
                command
            }
            Self::MySql { server } => {
                let mut command = Command::new(server);
                command.args(["--no-defaults", "--initialize-insecure"]);
                command
            }
        };
        // At its start, a server removes old temporary tables. In a shared folder it would remove
        // those of other servers.
        command
            .arg(format!("--tmpdir={}", folder.display()))
            .env("TMPDIR", folder);
        command
            .arg(format!("--datadir={}", folder.join("data").display()))
            .args(as_root());
        command.current_dir(folder).stdin(Stdio::null());
        let program = command.get_program().to_string_lossy().into_owned();
        let output = command
            .output()
            .map_err(StartError::io(format!("cannot start {program}")))?;
        if output.status.success() {
            return Ok(());
        }
        let log = [output.stdout, output.stderr].concat();
        Err(StartError::Exited {
            program,
            log: String::from_utf8_lossy(&log).into_owned(),
        })
    }

    /// The arguments of a server with this folder and this port.
    pub(crate) fn args(&self, folder: &Path, port: &Port) -> Vec<String> {
        let at = |name: &str| folder.join(name).display().to_string();
        let mut args = vec![
            "--no-defaults".to_owned(),
            format!("--datadir={}", at("data")),
            format!("--init-file={}", at("start.sql")),
            format!("--socket={}", at("server.sock")),
            format!("--pid-file={}", at("server.pid")),
            format!("--tmpdir={}", folder.display()),
            format!("--port={}", port.number()),
            "--bind-address=127.0.0.1".to_owned(),
        ];
        args.extend(as_root());
        args.push(match self {
            Self::MariaDb { .. } => "--innodb-log-file-size=24M".to_owned(),
            // The second protocol of MySQL would need another port.
            Self::MySql { .. } => "--mysqlx=OFF".to_owned(),
        });
        args
    }
}

/// Copies a data folder. Leaves out the file with the UUID of a MySQL server, because a replica
/// needs its own.
fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()))?;
        } else if entry.file_name() != "auto.cnf" {
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

/// Both servers need this argument to run as root.
fn as_root() -> Option<String> {
    rustix::process::geteuid()
        .is_root()
        .then(|| "--user=root".to_owned())
}

fn is_mariadb(server: &Path) -> bool {
    let output = Command::new(server)
        .arg("--version")
        .stdin(Stdio::null())
        .output();
    output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains("MariaDB"))
}

/// The error if no server is installed.
pub(crate) fn not_installed() -> StartError {
    let advice = "install mariadb-server or mysql-server (Debian, Ubuntu: apt-get install mariadb-server; macOS: brew \
                  install mariadb), or a container engine that has or can pull mysql:9";
    StartError::NotInstalled {
        what: "MariaDB or MySQL server",
        advice: advice.to_owned(),
    }
}
