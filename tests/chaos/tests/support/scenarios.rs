//! Runs a scenario once with a fixed seed, and expects that all invariants hold.

use std::path::PathBuf;

use chaos::Settings;

/// The folder for reports, inside the build folder.
fn reports() -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).with_file_name("chaos")
}

pub(crate) async fn holds(name: &str) {
    let scenario = chaos::find(name).unwrap();
    scenario.available().unwrap();
    let settings = Settings::new(1, env!("CARGO_BIN_EXE_chaos").into(), reports());
    let report = chaos::run(scenario, &settings).await.unwrap();
    println!("{report}");
    assert!(report.passed(), "{report}");
}

/// Defines a test for each scenario, and `TESTED` with the names of these scenarios.
macro_rules! scenarios {
    ($($test:ident: $name:literal,)*) => {
        $(
            #[tokio::test(flavor = "multi_thread")]
            async fn $test() {
                $crate::support::scenarios::holds($name).await;
            }
        )*

        pub(crate) const TESTED: &[&str] = &[$($name),*];
    };
}

pub(crate) use scenarios;
