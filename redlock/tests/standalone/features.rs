//! A program compiles only the crates of the features that it asks for.

use std::process::Command;

/// Returns the names of the crates that `redlock` needs with its default features and `features`.
fn crates(features: &str) -> Vec<String> {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--edges=no-dev", "--prefix=none"])
        .args(["--package=redlock", "--features", features])
        .current_dir(env!("CARGO_MANIFEST_DIR"));
    let output = tree.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let lines = String::from_utf8(output.stdout).unwrap();
    let name = |line: &str| line.split(' ').next().map(str::to_owned);
    lines.lines().filter_map(name).collect()
}

#[test]
fn the_crates_for_clusters_and_tls_come_only_with_their_features() {
    let optional = ["crc16", "ring", "rustls"];
    for (features, expected) in [
        ("", &[][..]),
        ("cluster", &["crc16"]),
        ("sentinel,tls-no-provider", &["rustls"]),
        ("tls", &["ring", "rustls"]),
    ] {
        let crates = crates(features);
        let mut found = optional.to_vec();
        found.retain(|name| crates.iter().any(|it| it == name));
        assert_eq!(found, expected, "with `{features}`");
    }
}
