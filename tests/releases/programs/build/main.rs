//! Writes the modules of `src/lib.rs`.

mod examples;
mod futures;

use std::path::{Path, PathBuf};
use std::{env, fs};

fn main() -> anyhow::Result<()> {
    let root = Path::new(&env::var("CARGO_MANIFEST_DIR")?).join("../../..");
    let root = root.canonicalize()?;
    let releases = entries(&watched(root.join("tests/releases/recorded")))?;
    let out = PathBuf::from(env::var("OUT_DIR")?);

    let mut examples = String::new();
    for release in &releases {
        examples += &examples::modules(release, &out)?;
    }

    let mut futures = String::new();
    for name in ["redlock", "stock"] {
        let mut listing = fs::read_to_string(watched(root.join(name).join("public-api.txt")))?;
        // The present listing lacks hidden items. That of a release with upgrade steps has items
        // that are gone.
        for release in &releases {
            if !release.join("upgrade-steps.txt").exists() {
                listing += &fs::read_to_string(release.join(format!("{name}-api.txt")))?;
            }
        }
        futures += &futures::calls(name, &listing)?;
    }

    fs::write(out.join("examples.rs"), examples)?;
    Ok(fs::write(out.join("futures.rs"), futures)?)
}

/// Tells cargo to run this script again when the file or folder changes.
fn watched(path: PathBuf) -> PathBuf {
    println!("cargo::rerun-if-changed={}", path.display());
    path
}

/// The files and folders in a folder, sorted.
fn entries(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        paths.push(entry?.path());
    }
    paths.sort();
    Ok(paths)
}
