//! Checks whether container tests can run, and gives the reason if not.

use std::process::Command;
use std::time::Duration;

use crate::command::succeeds;

/// The images of the container tests.
const IMAGES: [&str; 5] = [
    "redis:7",
    "redis:8",
    "valkey/valkey:9",
    "mysql:9",
    "debian:bookworm-slim",
];

/// How long the engine may take for a question.
const QUICK: Duration = Duration::from_secs(15);

/// `Err` with the reason if the tests cannot run. Missing images are pulled.
pub(crate) fn check() -> Result<(), String> {
    if !docker(&["info"], QUICK) {
        return Err("no container engine answers (`docker info` fails)".to_owned());
    }
    match IMAGES.into_iter().find(|image| !has_or_pulls(image)) {
        Some(image) => Err(format!(
            "the engine neither has nor can pull the image {image}"
        )),
        None => Ok(()),
    }
}

/// Whether the engine has `image`, or can pull it.
pub(crate) fn has_or_pulls(image: &str) -> bool {
    if docker(&["image", "inspect", image], QUICK) {
        return true;
    }
    eprintln!("  pulling {image}");
    docker(&["pull", "--quiet", image], Duration::from_mins(5))
}

fn docker(args: &[&str], within: Duration) -> bool {
    succeeds(Command::new("docker").args(args), within)
}
