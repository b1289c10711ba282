//! The bugs that can be planted in child processes.

/// Failpoints of `redlock` and `stock`, and a bug of a client that uses another lock library.
pub const BUGS: [&str; 34] = [
    "any-cluster-trusted",
    "changes-gaps-forgotten",
    "foreign-writes-blindly",
    "forwarding-fence-skipped",
    "fresh-promotion-ignored",
    "hand-over-repeats-token",
    "heal-before-quorum",
    "holds-kept-when-over",
    "late-grants-kept",
    "levels-oversold",
    "marker-not-carried",
    "one-sentinel-is-enough",
    "orders-moved-in-part",
    "quorum-over-granted",
    "readers-hand-over",
    "redlocked-answered-early",
    "redlocked-fence-at-write-only",
    "redlocked-fence-ignored",
    "redlocked-log-shortened",
    "redlocked-lost-commit-answered",
    "redlocked-skip-locks-no-rows",
    "redlocked-stalls",
    "replicas-not-checked",
    "resident-never-stands-in",
    "resident-orders-dropped",
    "sentinels-asked-once",
    "service-leaks-connections",
    "service-leaks-memory",
    "service-leaks-tasks",
    "service-queue-unbounded",
    "shard-guard-not-carried",
    "surplus-is-kept",
    "validity-from-reply",
    "writers-leave-no-mark",
];

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    /// All code in a folder.
    fn code(folder: &Path) -> String {
        let entries = fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let read = |path: std::path::PathBuf| {
            if path.is_dir() {
                code(&path)
            } else {
                fs::read_to_string(path).unwrap_or_default()
            }
        };
        entries.map(read).collect()
    }

    #[test]
    fn every_listed_chaos_bug_has_a_failpoint_in_the_code() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let code = ["redlock/src", "stock/src", "tests/chaos/src/client"]
            .map(|folder| code(&root.join(folder)))
            .concat();
        for bug in BUGS {
            let planted = [format!("planted(\"{bug}\")"), format!("&str = \"{bug}\"")];
            assert!(
                planted.iter().any(|planted| code.contains(planted)),
                "no code knows {bug}"
            );
        }
    }
}
