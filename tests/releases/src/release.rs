//! The folder of a recorded release.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use serde::Serialize;
use serde::de::DeserializeOwned;

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/recorded");

/// The newest release. The other recordings keep only their data and conversations.
const NEWEST: &str = include_str!("../newest.txt").trim_ascii();

/// The file that lists where the current version may differ from a recorded conversation.
const ACCEPTED_DIFFERENCES: &str = "accepted-differences.txt";

/// What a check has found, as sentences.
type Differences = anyhow::Result<Vec<String>>;

/// The recording of a release.
#[derive(Debug, Clone)]
pub struct Release {
    folder: PathBuf,
}

impl Release {
    /// The recording in this folder.
    pub fn at(folder: impl Into<PathBuf>) -> Self {
        let folder = folder.into();
        Self { folder }
    }

    /// The recording of this release.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self::at(Path::new(RECORDED).join(name))
    }

    /// Runs a check for every release, and fails if it finds a difference that is not accepted.
    pub async fn check_all(check: impl AsyncFn(&Self) -> Differences) -> anyhow::Result<()> {
        Self::check_chosen(|_| true, check).await
    }

    /// Like [`Self::check_all`], for the newest release alone.
    pub async fn check_newest(check: impl AsyncFn(&Self) -> Differences) -> anyhow::Result<()> {
        Self::check_chosen(|name| name == NEWEST, check).await
    }

    /// Like [`Self::check_all`], for all releases but the newest.
    pub async fn check_older(check: impl AsyncFn(&Self) -> Differences) -> anyhow::Result<()> {
        Self::check_chosen(|name| name != NEWEST, check).await
    }

    async fn check_chosen(
        is_chosen: fn(&str) -> bool,
        check: impl AsyncFn(&Self) -> Differences,
    ) -> anyhow::Result<()> {
        let mut names = Vec::new();
        for folder in fs::read_dir(RECORDED)? {
            names.push(folder?.file_name().to_string_lossy().into_owned());
        }
        names.retain(|name| is_chosen(name));
        ensure!(!names.is_empty(), "no such release is recorded");
        let mut breaks = Vec::new();
        for name in names {
            let release = Self::named(&name);
            let accepted = release.accepted_differences()?;
            let mut found = check(&release).await.with_context(|| name.clone())?;
            found.retain(|line| !accepted.iter().any(|part| line.contains(part)));
            breaks.extend(found.iter().map(|line| format!("{name}: {line}")));
        }
        ensure!(
            breaks.is_empty(),
            "a promise is broken:\n{}",
            breaks.join("\n")
        );
        Ok(())
    }

    /// The accepted differences, each as a part of its sentences.
    fn accepted_differences(&self) -> anyhow::Result<Vec<String>> {
        if !self.path(ACCEPTED_DIFFERENCES).exists() {
            return Ok(Vec::new());
        }
        let text = self.text(ACCEPTED_DIFFERENCES)?;
        let lines = text
            .lines()
            .filter(|it| !it.is_empty() && !it.starts_with('#'));
        Ok(lines.map(str::to_owned).collect())
    }

    /// The path of one of its files.
    #[must_use]
    pub fn path(&self, file: &str) -> PathBuf {
        self.folder.join(file)
    }

    /// Reads a text file.
    pub fn text(&self, file: &str) -> anyhow::Result<String> {
        fs::read_to_string(self.path(file)).with_context(|| format!("cannot read {file}"))
    }

    /// Reads a JSON file.
    pub fn json<T: DeserializeOwned>(&self, file: &str) -> anyhow::Result<T> {
        serde_json::from_str(&self.text(file)?).with_context(|| format!("cannot read {file}"))
    }

    /// Reads a file with a JSON value on each line.
    pub fn lines<T: DeserializeOwned>(&self, file: &str) -> anyhow::Result<Vec<T>> {
        let text = self.text(file)?;
        let values: Result<_, _> = text.lines().map(serde_json::from_str).collect();
        values.with_context(|| format!("cannot read {file}"))
    }

    /// Writes a text file.
    pub fn write(&self, file: &str, text: &str) -> anyhow::Result<()> {
        fs::write(self.path(file), text).with_context(|| format!("cannot write {file}"))
    }

    /// Writes a file with a JSON value on each line.
    pub fn write_lines<T: Serialize>(&self, file: &str, values: &[T]) -> anyhow::Result<()> {
        let mut text = String::new();
        for value in values {
            text += &serde_json::to_string(value)?;
            text.push('\n');
        }
        self.write(file, &text)
    }
}
