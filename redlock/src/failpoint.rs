//! Deliberate bugs that tests can switch on. The simulation, a seeded test or a chaos scenario must
//! find each of them.
//!
//! Without the feature `failpoints` this module does nothing.

/// Whether the bug called `name` is planted in this process.
#[cfg(all(feature = "failpoints", not(test)))]
pub(crate) fn planted(name: &str) -> bool {
    fail::eval(name, |_| ()).is_some()
}

/// Always false without the feature.
#[cfg(not(any(feature = "failpoints", test)))]
pub(crate) const fn planted(_name: &str) -> bool {
    false
}

#[cfg(test)]
thread_local! {
    /// The bug that the current unit test has planted. Unit tests share a process, so each one
    /// plants its bug only in its own thread.
    pub(crate) static PLANTED: std::cell::Cell<&'static str> = const { std::cell::Cell::new("") };
}

/// Whether the bug called `name` is planted in this thread.
#[cfg(test)]
pub(crate) fn planted(name: &str) -> bool {
    PLANTED.get() == name
}
