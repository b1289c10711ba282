//! Provides the programs that Debian does not package, from conda-forge.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::command::{announce, run_quietly, succeeds, target};
use crate::containers;
use crate::selection::Test;

/// A program that the tests of one module need.
#[derive(Debug)]
pub(crate) struct Program {
    what: &'static str,
    /// The module of its tests.
    pub(crate) tests: &'static str,
    /// The variable that gives the tests its path.
    pub(crate) variable: &'static str,
    package: &'static str,
    file: &'static str,
    /// The image that the tests use if the variable is not set.
    image: Option<&'static str>,
}

/// The oldest supported server.
pub(crate) const OLDEST_REDIS: Program = Program {
    what: "Redis 6.2",
    tests: "redis_6_2",
    variable: "TESTKIT_REDIS_6_2",
    package: "redis-server=6.2",
    file: "redis-server",
    image: Some("redis:6.2"),
};

/// MariaDB's program of this name cannot read MySQL's log, and MySQL's image may have none.
pub(crate) const MYSQLBINLOG: Program = Program {
    what: "MySQL's mysqlbinlog",
    tests: "replay::containers",
    variable: "TESTKIT_MYSQLBINLOG",
    package: "mysql-client=9",
    file: "mysqlbinlog",
    image: None,
};

/// The programs that these tests need.
pub(crate) fn of(tests: &[Test]) -> impl Iterator<Item = Program> {
    let is_needed = |program: &Program| tests.iter().any(|test| test.is_in(program.tests));
    [OLDEST_REDIS, MYSQLBINLOG].into_iter().filter(is_needed)
}

/// Where the tests get a program from.
#[derive(Debug)]
pub(crate) enum Source {
    File(PathBuf),
    Image,
    /// The reason why its tests cannot run.
    Missing(String),
}

impl Program {
    /// Finds the program, or installs it into the target folder with micromamba, or pulls its
    /// image.
    pub(crate) fn provide(self) -> (Self, Source) {
        announce(self.what);
        let named = std::env::var_os(self.variable);
        let source = match named.map_or_else(|| self.install(), |file| Ok(file.into())) {
            Ok(file) => Source::File(file),
            Err(_) if self.image.is_some_and(containers::has_or_pulls) => Source::Image,
            Err(reason) => Source::Missing(format!("{} is left out: {reason}", self.what)),
        };
        (self, source)
    }

    fn install(&self) -> Result<PathBuf, String> {
        let folder = target().join(self.package.replace('=', "-"));
        let file = folder.join("bin").join(self.file);
        if runs(&mut Command::new(&file)) {
            eprintln!("  {} is there", file.display());
            return Ok(file);
        }
        if !runs(&mut Command::new("micromamba")) {
            return Err("micromamba is not installed".to_owned());
        }
        eprintln!("  installing it into {} with micromamba", folder.display());
        // An interrupted installation may have left a part.
        let _ = std::fs::remove_dir_all(&folder);
        let mut micromamba = Command::new("micromamba");
        micromamba
            .args(["create", "--yes", "--prefix"])
            .arg(&folder);
        micromamba.args(["--override-channels", "--channel", "conda-forge"]);
        run_quietly(micromamba.arg(self.package)).map_err(|error| error.to_string())?;
        Ok(file)
    }
}

fn runs(program: &mut Command) -> bool {
    succeeds(program.arg("--version"), Duration::from_secs(30))
}
