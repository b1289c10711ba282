//! `stock check`: checks that each record agrees with its log and holds.

use std::process::ExitCode;

use anyhow::Context as _;
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};

use super::output::print_line;
use crate::settings::Settings;
use crate::store::check::{self, CheckEvent, CheckSummary, Variant};
use crate::store::{self, DatabaseUrl};

/// Compares each record with its log and holds, even while the service is running.
///
/// Reads a consistent snapshot of the database, and changes nothing. If any records differ, it
/// lists them and exits with status 1. A variant that belongs to two products only causes a
/// warning.
#[derive(Debug, Args)]
pub(crate) struct Check {
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl Check {
    pub(crate) async fn run(&self) -> anyhow::Result<ExitCode> {
        let url = self.settings.database()?;
        let checked = check_with_progress(&url).await;
        let CheckSummary {
            records,
            entries,
            open_holds,
            differing,
            uncompared,
        } = checked.with_context(|| format!("cannot check {url}"))?;
        let mut counts =
            format!("records: {records}, log entries: {entries}, open holds: {open_holds}");
        if uncompared > 0 {
            print_line(
                "warning: an edit of some records would go unnoticed until their next change, \
                 because an older version of stock has pruned their whole log",
            )?;
            counts += &format!("; levels not compared: {uncompared}");
        }
        if differing > 0 {
            print_line(format_args!(
                "{url} is not consistent; {counts}; records that differ: {differing}"
            ))?;
            return Ok(ExitCode::FAILURE);
        }
        if records == 0 {
            print_line("warning: the database has no records")?;
        }
        print_line(format_args!("{url} is consistent; {counts}"))?;
        Ok(ExitCode::SUCCESS)
    }
}

async fn check_with_progress(url: &DatabaseUrl) -> anyhow::Result<CheckSummary> {
    if let DatabaseUrl::Sqlite(file) = url
        && matches!(file.path.try_exists(), Ok(false))
    {
        anyhow::bail!("the file does not exist; set DATABASE_URL");
    }
    let store = store::open_for_reading(url).await?;
    let style = ProgressStyle::with_template("{msg:11} {wide_bar} {human_pos} rows")?;
    let bar = ProgressBar::no_length().with_style(style);
    let checked = check::check(&store, |event| show_event(event, &bar)).await;
    bar.finish_and_clear();
    store.close().await;
    checked
}

/// Prints an event or updates the progress bar, which is only visible if standard error is a
/// terminal.
fn show_event(event: CheckEvent, bar: &ProgressBar) -> anyhow::Result<()> {
    let text = match event {
        CheckEvent::Read { what, rows } => {
            bar.set_message(what);
            bar.inc(rows);
            return Ok(());
        }
        CheckEvent::Comparing { records, entries } => {
            bar.set_length(entries);
            bar.reset();
            format!("comparing {records} records with their log and their holds")
        }
        CheckEvent::Differs {
            variant,
            warehouse_id,
            differences,
        } => {
            let record = format!("{} in warehouse {warehouse_id}", variant_label(&variant));
            let lines = differences
                .iter()
                .map(|difference| format!("{record}: {difference}"));
            Vec::from_iter(lines).join("\n")
        }
        CheckEvent::SeveralProducts {
            variant,
            ids: [one, other],
        } => format!(
            "warning: {} has the products {one} and {other}, which per-customer limits count \
             separately; move it to one product with `stock import --regroup`",
            variant_label(&variant)
        ),
    };
    bar.suspend(|| print_line(text))
}

fn variant_label(Variant { id, sku }: &Variant) -> String {
    match sku {
        Some(sku) => format!("{sku} (variant {id})"),
        None => format!("variant {id}"),
    }
}
