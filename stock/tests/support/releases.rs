//! Checks that take seconds for each recorded release.

/// Turns an `async fn(&Release)` that returns its differences into two tests. The short suite runs
/// the one for the newest release, and the long suite the other.
macro_rules! on_each_release {
    (async fn $check:ident $($rest:tt)+) => {
        async fn $check $($rest)+

        mod $check {
            #[tokio::test]
            async fn newest_release() -> anyhow::Result<()> {
                ::releases::Release::check_newest(super::$check).await
            }

            #[tokio::test]
            async fn older_releases() -> anyhow::Result<()> {
                ::releases::Release::check_older(super::$check).await
            }
        }
    };
}
pub(crate) use on_each_release;
