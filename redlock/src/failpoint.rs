//! Deliberate bugs that tests can switch on. The simulation, a seeded test or a chaos scenario must
//! find each of them.
//!
//! Without the feature `failpoints` this module does nothing.

#[cfg(feature = "failpoints")]
pub mod failpoints;

cfg_select! {
    test => {
        thread_local! {
            /// The bug that the current unit test has planted. Unit tests share a process, so each
            /// one plants its bug only in its own thread.
            pub(crate) static PLANTED: std::cell::Cell<&'static str> =
                const { std::cell::Cell::new("") };
        }

        /// Whether the bug called `name` is planted in this thread.
        pub(crate) fn planted(name: &str) -> bool {
            PLANTED.get() == name
        }
    }
    feature = "failpoints" => {
        pub(crate) use self::failpoints::planted;
    }
    _ => {
        pub(crate) const fn planted(_name: &str) -> bool {
            false
        }
    }
}
