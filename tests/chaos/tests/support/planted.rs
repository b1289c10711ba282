//! Runs a scenario with a planted bug.

use std::path::PathBuf;
use std::time::Duration;

use chaos::{Report, Settings};

/// How many seeds a test may need, because processes react differently each time.
pub(crate) const SEEDS: u64 = 4;

/// Runs a scenario with a planted bug, and expects that this invariant is broken.
pub(crate) async fn caught(bug: &str, scenario: &str, invariant: &str) -> Report {
    caught_within(None, SEEDS, (bug, scenario, invariant)).await
}

/// The same, with this many seeds and this length.
pub(crate) async fn caught_within(
    length: Option<Duration>,
    seeds: u64,
    (bug, scenario, invariant): (&str, &str, &str),
) -> Report {
    assert!(
        bug.split(',').all(|bug| chaos::BUGS.contains(&bug)),
        "`cargo xtask chaos` would refuse `--bug {bug}`"
    );
    // A separate folder, so that these reports do not mix with those of real failures.
    let reports = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("planted");
    for seed in 1..=seeds {
        let mut settings = Settings::new(seed, env!("CARGO_BIN_EXE_chaos").into(), reports.clone());
        (settings.bug, settings.length) = (Some(bug.to_owned()), length);
        let report = chaos::run(chaos::find(scenario).unwrap(), &settings)
            .await
            .unwrap();
        println!("{report}");
        if report
            .violations()
            .any(|violation| violation.starts_with(invariant))
        {
            return report;
        }
    }
    panic!("{seeds} seeds of {scenario} do not notice `{bug}` by: {invariant}");
}
