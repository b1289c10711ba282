//! Checks the crates with the features that users choose. A build of the workspace unifies
//! features, which hides a feature that a crate forgot to enable.

use crate::command::{announce, cargo, run};

/// The arguments of each run of clippy, except those for [`ALONE`].
const BUILDS: [&[&str]; 4] = [
    // The tests of plain `cargo test`.
    &["--tests"],
    &["-p", "redlock"],
    &["-p", "stock"],
    &["-p", "stock", "--no-default-features"],
];

/// The features with which `redlock` is checked without its defaults.
const ALONE: [&str; 9] = [
    "",
    "sim",
    "metrics",
    "tls",
    "tls-no-provider",
    "cluster",
    "sentinel",
    "redis,sim",
    "cli",
];

/// Runs clippy on each combination.
///
/// # Errors
///
/// If a combination does not compile, or has a warning.
pub(crate) fn check() -> anyhow::Result<()> {
    for build in BUILDS {
        clippy(build)?;
    }
    for features in ALONE {
        clippy(&[
            "-p",
            "redlock",
            "--no-default-features",
            "--features",
            features,
        ])?;
    }
    Ok(())
}

fn clippy(arguments: &[&str]) -> anyhow::Result<()> {
    announce(&format!("clippy {}", arguments.join(" ")));
    run(cargo(&["clippy"])
        .args(arguments)
        .args(["--", "-D", "warnings"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Crates that only the feature `service` of `stock` may need.
    const ONLY_FOR_THE_SERVICE: [&str; 7] = [
        "axum",
        "csv",
        "h2",
        "hyper",
        "mimalloc",
        "utoipa",
        "utoipa-swagger-ui",
    ];

    /// `examples/shop` uses `stock` without its default features.
    #[test]
    fn stock_without_its_service_feature_builds_no_service_dependencies() {
        let mut tree = cargo(&["tree", "-p", "shop", "--edges=no-dev", "--prefix=none"]);
        let output = tree.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let tree = String::from_utf8(output.stdout).unwrap();
        let is_built = |name: &&str| {
            tree.lines()
                .any(|line| line.split(' ').next() == Some(name))
        };
        let unwanted: Vec<_> = ONLY_FOR_THE_SERVICE.into_iter().filter(is_built).collect();
        assert_eq!(unwanted, [""; 0]);
    }
}
