//! `stock logs prune`: deletes old log entries and closed holds.

use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use indicatif::HumanCount;
use jiff::Timestamp;

use super::admin::open_existing_store;
use super::output::{print_line, spinner};
use super::show_only_settings;
use crate::settings::{Settings, SettingsError, parse_age};
use crate::store::pruning::{MAX_CLOCK_DIFFERENCE, earlier_clock_time};
use crate::store::{Store, StoreError};
use crate::timestamp::timestamp;

#[derive(Debug, Subcommand)]
pub(crate) enum Logs {
    /// Deletes old log entries and closed holds.
    ///
    /// This also deletes their request ids, so retrying one of those requests applies it again.
    #[command(mut_args = show_only_settings(&["database-url", "database-password"]))]
    Prune(Prune),
}

#[derive(Debug, Args)]
pub(crate) struct Prune {
    /// Delete anything older than this: 2026-01-31, 2026-01-31T12:00:00Z (UTC), or an age such as
    /// 90d or 6months.
    #[arg(long, value_parser = parse_cutoff)]
    before: Cutoff,
    #[command(flatten)]
    settings: Settings,
}

/// The value of `--before`.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Cutoff {
    Time(SystemTime),
    Age(Duration),
}

impl Logs {
    pub(crate) fn settings(&self) -> &Settings {
        let Self::Prune(prune) = self;
        &prune.settings
    }

    pub(crate) async fn run(&self, settings: &Settings) -> anyhow::Result<()> {
        let Self::Prune(Prune { before, .. }) = self;
        let (url, store) = open_existing_store(settings).await?;
        let before = match *before {
            Cutoff::Time(time) => {
                let now = store
                    .database_time()
                    .await
                    .with_context(|| url.to_string())?;
                ensure_past(time, now)?;
                time_unless_in_future(time, earlier_clock_time(now))
            }
            Cutoff::Age(age) => {
                let time = store.time_at_age(age).await;
                Some(time.with_context(|| url.to_string())?)
            }
        };
        let pruned = match before {
            Some(before) => prune_with_progress(&store, before).await,
            None => Ok((0, 0)),
        };
        let (removed, holds) = pruned.with_context(|| url.to_string())?;
        store.close().await;
        print_line(format_args!(
            "{removed} log entries and {holds} closed holds removed from {url}"
        ))?;
        Ok(())
    }
}

/// Parses a date, a time or an age. Without an offset, a time is in UTC.
fn parse_cutoff(text: &str) -> Result<Cutoff, String> {
    let completed = ["", "Z", "T00:00:00Z"].map(|missing| format!("{text}{missing}"));
    let mut times = completed.iter().flat_map(|time| time.parse::<Timestamp>());
    let since_1970 = times.find_map(|time| Duration::try_from(time.as_duration()).ok());
    if let Some(since_1970) = since_1970 {
        return Ok(Cutoff::Time(SystemTime::UNIX_EPOCH + since_1970));
    }
    parse_age(text)
        .map(Cutoff::Age)
        .map_err(|advice| format!("{advice}, or a time such as 2026-01-31 or 2026-01-31T12:00:00Z"))
}

/// Returns the time up to which to prune, or `None` if `time` is in the future. Pruning up to `now`
/// instead would delete the whole log.
fn time_unless_in_future(time: SystemTime, now: SystemTime) -> Option<SystemTime> {
    if time > now + MAX_CLOCK_DIFFERENCE {
        tracing::warn!("--before is in the future by this machine's clock, so nothing is pruned");
        return None;
    }
    Some(time.min(now))
}

async fn prune_with_progress(store: &Store, before: SystemTime) -> Result<(u64, u64), StoreError> {
    let spinner = spinner("pruning");
    let progress = |logs, holds| {
        let (logs, holds) = (HumanCount(logs), HumanCount(holds));
        spinner.set_message(format!(
            "pruning: {logs} log entries and {holds} closed holds removed"
        ));
    };
    store.prune(before, progress).await
}

/// Rejects a time in the future, which would delete even the newest request ids. A small difference
/// is allowed, so that a script can pass its own current time.
fn ensure_past(time: SystemTime, now: SystemTime) -> Result<(), SettingsError> {
    if time <= now + MAX_CLOCK_DIFFERENCE {
        return Ok(());
    }
    let [time, now] = [time, now].map(|time| format!("{:.0}", timestamp(time)));
    let reason = format!(
        "the time is in the future, because the database's clock says {now}; expected a past date \
         (UTC) or an age like 90d"
    );
    Err(SettingsError::new("--before", time, reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prune_cutoff_is_parsed_from_a_date_a_timestamp_or_an_age() {
        let time = |seconds| Cutoff::Time(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
        assert_eq!(parse_cutoff("1970-01-02"), Ok(time(86_400)));
        for text in [
            "1970-01-01T00:00:01Z",
            "1970-01-01 00:00:01",
            "1970-01-01T02:00:01.0+02:00",
        ] {
            assert_eq!(parse_cutoff(text), Ok(time(1)), "{text}");
        }
        assert_eq!(parse_cutoff("1h"), Ok(Cutoff::Age(Duration::from_hours(1))));
        for nonsense in ["", "yesterday", "2026-13-01", "0026-01-31", "-1d"] {
            assert!(parse_cutoff(nonsense).is_err(), "{nonsense}");
        }
    }

    #[test]
    fn the_prune_cutoff_may_be_a_minute_ahead_of_the_database() {
        let now = SystemTime::UNIX_EPOCH;
        assert!(ensure_past(now + Duration::from_secs(60), now).is_ok());
        assert!(ensure_past(now + Duration::from_secs(61), now).is_err());
    }
}
