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

/// `Err` with the reason if the tests cannot run. Missing images are pulled.
pub(crate) fn check() -> Result<(), String> {
    let quick = Duration::from_secs(15);
    if !docker(&["info"], quick) {
        return Err("no container engine answers (`docker info` fails)".to_owned());
    }
    for image in IMAGES {
        if docker(&["image", "inspect", image], quick) {
            continue;
        }
        eprintln!("  pulling {image}");
        if !docker(&["pull", "--quiet", image], Duration::from_secs(300)) {
            return Err(format!(
                "the engine neither has nor can pull the image {image}"
            ));
        }
    }
    Ok(())
}

fn docker(args: &[&str], within: Duration) -> bool {
    succeeds(Command::new("docker").args(args), within)
}
