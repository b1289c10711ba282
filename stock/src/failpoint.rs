//! Bugs that tests can plant in this process, to check that they find them. Also named points at
//! which tests can stop the process or make a server fail.
//!
//! Without the feature `failpoints`, the compiler removes all of it.

cfg_select! {
    feature = "failpoints" => {
        pub(crate) use redlock::internals::failpoints::planted;
    }
    _ => {
        pub(crate) const fn planted(_name: &str) -> bool {
            false
        }
    }
}

/// Marks a point at which a test may act, or pause the process. Returns whether a bug is planted
/// there.
pub(crate) fn reached(name: &str) -> bool {
    #[cfg(all(feature = "failpoints", unix))]
    pause_if_requested(name);
    planted(name)
}

/// Pauses this process (SIGSTOP) if the folder `STOCK_PAUSES` has a file called `name`. Removes the
/// file, so that each request causes one pause.
#[cfg(all(feature = "failpoints", unix))]
fn pause_if_requested(name: &str) {
    use std::path::PathBuf;
    use std::sync::LazyLock;

    use nix::sys::signal::{SIGSTOP, raise};

    static FOLDER: LazyLock<Option<PathBuf>> =
        LazyLock::new(|| std::env::var_os("STOCK_PAUSES").map(PathBuf::from));
    if let Some(folder) = &*FOLDER
        && std::fs::remove_file(folder.join(name)).is_ok()
    {
        // Signal this thread. A signal for the process could reach another thread, while this one
        // goes on for a moment.
        raise(SIGSTOP).expect("SIGSTOP is a valid signal");
    }
}

/// Plants the bugs that are named in `STOCK_BUGS`, separated by commas. Tests use this for
/// processes whose failpoints they cannot set directly.
pub(crate) fn plant_from_env() {
    #[cfg(feature = "failpoints")]
    for bug in std::env::var("STOCK_BUGS")
        .unwrap_or_default()
        .split(',')
        .filter(|bug| !bug.is_empty())
    {
        redlock::internals::failpoints::plant(bug);
    }
}

/// A planted bug: leaks memory, a task or a connection for each request.
pub(crate) fn leak_if_planted() {
    if planted("service-leaks-memory") {
        // Fill the memory with ones, because the system does not count pages that were never
        // written.
        std::mem::forget(vec![1_u8; 64 << 10]);
    }
    if planted("service-leaks-tasks") {
        tokio::spawn(std::future::pending::<()>());
    }
    // Leak only on every 16th request, so that the process does not run out of file descriptors at
    // once.
    if planted("service-leaks-connections") && rand::random_ratio(1, 16) {
        std::mem::forget(std::io::pipe());
    }
}

/// A planted bug: five seconds after the first transaction, all further ones fail.
#[cfg(feature = "failpoints")]
pub(crate) fn is_planted_stall_active() -> bool {
    use std::sync::LazyLock;
    use std::time::{Duration, Instant};

    static FIRST_TRANSACTION_AT: LazyLock<Instant> = LazyLock::new(Instant::now);
    planted("redlocked-stalls") && FIRST_TRANSACTION_AT.elapsed() > Duration::from_secs(5)
}
