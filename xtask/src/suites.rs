//! Which tests run when, as filters of the test runner. Each test is in exactly one of three
//! suites: the short one and the long one run for each change, and the slow one before a release.

/// The short suite: `cargo xtask test`. It leaves these to the long suite, line by line: three
/// tiers, the older releases, three further setups of the repositories' checks, the failures of
/// servers with replicas, forwarding, the demo, the details of imports, and the other tests that
/// take longest.
pub(crate) const SHORT: &str = "\
    (package(=redlock) | package(=stock)) & not test(/(^|::)(system|containers|timed)::/) \
    & not test(/::older_releases$/) \
    & not test(/::servers::(row_lock|resident_on_sqlite|resident_in_one_instance)$/) \
    & not test(/^servers::(nodes::(cluster|sentinel)|cli::failovers|service::database_hosts)::/) \
    & not test(/^servers::(nodes|cli)::lost_keys::/) \
    & not test(/^servers::forwarding::/) \
    & not test(/::program::demo::/) \
    & not test(/^standalone::program::files::\\w+::|::transcripts::imports::/) \
    & not test(/::(seeded|checkout|cache::owners|expiry::effort)::/) \
    & not test(/::(crontab|order_model)::|::the_documented_shell_examples_/) \
    & not test(/::an_import_of_a_large_file_|_respond_alike_to_random_requests$/)";

/// Cargo's arguments for the build that has every test.
pub(crate) const FULL_BUILD: &[&str] = &["--workspace", "--all-features"];

/// Cargo's arguments for the short suite's own build. It lacks the tiers behind `long-tests`, and
/// with them the client for containers.
pub(crate) const SHORT_BUILD: &[&str] = &[
    "--package=redlock",
    "--package=stock",
    // For the program that runs the shared SQL server.
    "--package=testkit",
    "--features=redlock/server-tests,stock/server-tests",
    // Only the simulation and the timed tests gain more from optimisation than it costs.
    "--config=profile.dev.package.redlock.opt-level=0",
    // Only a build that is repeated after each edit pays back the time that this takes.
    "--config=build.incremental=false",
];

/// The targets of the short suite. NOTE: they must have every test that [`SHORT`] matches.
pub(crate) const SHORT_TARGETS: &[&str] = &[
    "--lib",
    "--bin=redlock",
    "--test=redlock-tests",
    "--test=stock-tests",
];

/// The slow suite: tests that take long, and that few changes can break.
const SLOW: [&str; 17] = [
    // They test the chaos checks and the benches, and not the product.
    "package(=chaos) & test(/::planted::|^system::program::/)",
    "test(/^system::bench::/)",
    // Random requests from the OpenAPI description.
    "test(/^system::schemathesis::/)",
    // Every order of late and repeated requests in the recipes. The long suite runs each recipe
    // once.
    "test(/^system::recipes::(late_recipe_requests|resending_any_earlier_request)/)",
    // Three failovers of the manual's pair, with thousands of commits in between. The long suite
    // runs one failover.
    "test(/^checks::clusters::system::rebuilt_pair::/)",
    // The binary logs of the manual's clusters, and of MySQL. The long suite replays the log of
    // one MariaDB server.
    "test(/^system::restore::replay::(containers|galera|pair)::/)",
    // The image, and the system of docker-compose.yml.
    "test(/^containers::compose::/)",
    // The other suites run these on MariaDB. The checks of the SQL statements run on MySQL for
    // each change.
    "test(/^checks::(clusters|repository)::(.*::)?containers::/)",
    "test(/^checks::transcripts::.*::containers::(redlock|resident)$/)",
    "package(=stock) & test(/^containers::(migrations|scenarios)::/)",
    "package(=stock) & test(/^timed::containers::/)",
    // When a slow writer keeps its role. The long suite runs one hand-over, as a chaos scenario.
    "test(/^timed::slow_writer::/)",
    // The demo gets only fixes, and the long suite has its other tests.
    "test(/^system::(control_room::)?demo::/)",
    // nginx's timeouts, a client's check for a replaced cluster, and counting the connections for
    // a host name take a minute each. The long suite runs a rolling update behind HAProxy.
    "test(/^system::(nginx::|nodes::replaced_cluster::|nodes::host_names::a_stable_)/)",
    // The same rules under load. The other suites check them with fewer holds and baskets.
    "test(/^system::(mass_expiry::|galera::baskets_)/)",
    // The long suite runs these on MariaDB.
    "test(/^system::restore::containers::|^checks::.*(copy|order_model)::.*::containers::/)",
    // Only the clock and the start of the watchdog can break it.
    "test(/^system::cli::valgrind::/)",
];

/// The ignored tests that run with the slow suite. Other ignored tests need arguments, or are no
/// tests.
const IGNORED: &str = "test(/(^|::)(bigger_|own_provider::)|a_million_rows/)";

/// The tests of the store that use the shared SQL server.
pub(crate) const STORE: &str = "package(=stock) & test(/^servers::store::|^checks::.*::servers::/)";

/// Returns the arguments of the runner for the long suite: `cargo xtask test --long`.
pub(crate) fn long() -> [String; 1] {
    [format!("--filterset=not ({SHORT} | {})", SLOW.join(" | "))]
}

/// Returns the arguments of the runner for the slow suite: `cargo xtask prerelease slow-tests`.
pub(crate) fn slow() -> [String; 2] {
    let filter = format!("--filterset={} | {IGNORED}", SLOW.join(" | "));
    ["--run-ignored=all".to_owned(), filter]
}
