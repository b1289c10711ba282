//! Checks the crates with the features that users choose. A build of the workspace unifies
//! features, which hides a feature that a crate forgot to enable.

use std::fs;

use anyhow::ensure;

use crate::command::{announce, root, run, strict_cargo, target};
use crate::rendered_docs;

/// The arguments of each run of clippy, except those for [`ALONE`].
const BUILDS: [&[&str]; 5] = [
    // The tests of plain `cargo test`.
    &["--tests"],
    // Those of the short suite.
    &["--tests", "--features=server-tests"],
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

/// Pages of the documentation, each with a feature that it must name on docs.rs.
const BADGES: [(&str, &str); 2] = [
    ("redlock/struct.SimNode.html", "sim"),
    ("redlock/struct.RedisNode.html", "tls"),
];

/// Runs clippy on each combination, and checks the documentation as users get it.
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
    check_documentation()
}

fn check_documentation() -> anyhow::Result<()> {
    let folder = target().join("doc");
    announce("documentation with the default features");
    run(&mut strict_cargo(&["doc", "-p", "redlock", "--no-deps"]))?;
    rendered_docs::check(&folder, &["redlock"])?;

    announce("documentation as on docs.rs");
    let mut doc = strict_cargo(&["doc", "-p", "redlock", "-p", "stock", "--no-deps"]);
    doc.env("RUSTDOC", root().join("xtask/rustdoc-docsrs.sh"));
    run(doc.env("RUSTDOCFLAGS", "--cfg docsrs"))?;
    for (page, feature) in BADGES {
        let html = fs::read_to_string(folder.join(page))?;
        let badges = html.split("stab portability").skip(1);
        let mut badges = badges.filter_map(|rest| rest.split("</div>").next());
        ensure!(
            badges.any(|badge| badge.contains(&format!("<code>{feature}</code>"))),
            "{page} does not say that it needs the feature `{feature}`"
        );
    }
    Ok(())
}

fn clippy(arguments: &[&str]) -> anyhow::Result<()> {
    announce(&format!("clippy {}", arguments.join(" ")));
    run(strict_cargo(&["clippy"]).args(arguments))
}

#[cfg(test)]
mod tests {
    use crate::command::cargo;

    /// Crates that only the feature `service` of `stock` may need.
    const ONLY_FOR_THE_SERVICE: [&str; 9] = [
        "axum",
        "clap",
        "csv",
        "h2",
        "hyper",
        "metrics-exporter-prometheus",
        "mimalloc",
        "utoipa",
        "utoipa-swagger-ui",
    ];

    /// `stock` calls hidden items of `redlock`, which may change in any version.
    #[test]
    fn stock_requires_exactly_its_own_version_of_redlock() {
        let stock = crate::command::package("stock").unwrap();
        let mut dependencies = stock["dependencies"].as_array().unwrap().iter();
        let redlock = dependencies.find(|it| it["name"] == "redlock").unwrap();
        assert_eq!(redlock["req"], concat!("=", env!("CARGO_PKG_VERSION")));
    }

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

        let mut redlock = cargo(&["tree", "-p", "shop", "--invert=redlock", "--depth=0"]);
        let features = crate::command::output(redlock.arg("--format={f}")).unwrap();
        assert!(
            features.contains("redis") && !features.contains("sim"),
            "{features}"
        );
    }

    /// A program's lock file may have any newer version.
    #[test]
    fn stock_pins_no_crate_but_redlock() {
        let stock = crate::command::package("stock").unwrap();
        for dependency in stock["dependencies"].as_array().unwrap() {
            let requirement = dependency["req"].as_str().unwrap();
            let is_minimum = requirement.starts_with(">=") && !requirement.contains(',');
            let is_open = requirement.starts_with('^') || is_minimum;
            let is_ours = dependency["path"].is_string();
            assert!(is_open || is_ours, "{dependency}");
        }
    }
}
