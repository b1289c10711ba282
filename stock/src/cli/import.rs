//! `stock import`: creates and resets records from a CSV file, or books a delivery.

mod messages;
mod screen;
mod tally;

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Args;
use encoding_rs::Encoding;

use self::screen::Screen;
use super::signals::{Signals, unless_interrupted};
use super::{command_inventory, on_heap};
use crate::files::{self, FirstPassFindings, Options, RereadableFile, StockFile, Verdict};
use crate::inventory::Inventory;
use crate::settings::{RepositoryKind, Secret, Settings, file_parser};
use crate::store::DatabaseUrl;

/// The exit status of an import that has applied its file, but not every row of it.
const ROWS_LEFT_OUT_EXIT_STATUS: u8 = 3;

/// Creates and resets records from a CSV file, or adds a delivery. Without --apply, it only
/// previews the changes.
///
/// Reads files from `stock export`, Shopify, WooCommerce, Magento and other systems, or any CSV
/// file with a header line. Use the same settings as the running instances, so that their caches
/// see the changes. If it doubts the file, it changes nothing and exits with 1. If it applies the
/// file without some invalid or refused rows, it exits with 3.
#[derive(Debug, Args)]
pub(crate) struct Import {
    /// The CSV file to import, or - for standard input.
    #[arg(value_parser = file_parser())]
    file: PathBuf,
    /// Apply the changes.
    #[arg(long)]
    apply: bool,
    /// Skip the records that have an invalid or doubtful row, and apply the others.
    #[arg(long)]
    skip_invalid: bool,
    #[command(flatten)]
    options: Options,
    /// The file's encoding, such as windows-1252. A byte order mark overrides it.
    #[arg(long, value_name = "NAME", default_value = "utf-8", value_parser = parse_encoding)]
    encoding: &'static Encoding,
    /// Start at this line, to resume an interrupted import.
    #[arg(long, value_name = "LINE", default_value_t = 1, value_parser = parse_line_number, conflicts_with = "add")]
    from_line: u64,
    #[command(flatten)]
    pub(crate) settings: Settings,
}

impl Import {
    pub(crate) async fn run(&self) -> anyhow::Result<ExitCode> {
        let file = self.open_file().with_context(|| self.file_name())?;
        let missing = command_inventory::missing_sqlite_file(&self.settings)?;
        if let Some(path) = &missing
            && self.options.add.is_some()
            && self.settings.database_url.is_none()
        {
            anyhow::bail!(
                "{} does not exist, and a delivery does not create it; run this in your shop's \
                 folder, or set DATABASE_URL. To start a new shop here, run `stock migrate` first",
                path.display()
            );
        }
        // Use a temporary database for a dry run if the SQLite file is missing, so that the dry run
        // does not create the file.
        let is_missing = !self.apply && missing.is_some();
        let scratch = is_missing.then(tempfile::tempdir).transpose()?;
        let mut settings = self.settings.clone();
        if let Some(folder) = &scratch {
            let url = format!("sqlite:{}", folder.path().join("stock.db").display());
            settings.database_url = Some(Secret::from(url));
            settings.repository = RepositoryKind::RowLock;
            settings.redis_host = None;
            settings.migrate = true;
            settings.no_migrate = false;
        }
        let inventory = if self.apply || is_missing {
            command_inventory::open(&settings).await?
        } else {
            command_inventory::open_read_only(&settings).await?
        };
        let status = on_heap(|| self.preview_or_apply(&inventory, &file)).await;
        inventory.close().await;
        status
    }

    fn open_file(&self) -> anyhow::Result<StockFile> {
        let source = if self.file == Path::new("-") {
            RereadableFile::copy_to_temp_file(io::stdin().lock(), self.encoding)?
        } else {
            RereadableFile::open(&self.file, self.encoding)?
        };
        Ok(StockFile::new(source, &self.options)?)
    }

    /// The configured database, even if a dry run uses a temporary file instead.
    fn shown_database(&self, inventory: &Inventory) -> anyhow::Result<DatabaseUrl> {
        Ok(match self.settings.database()? {
            DatabaseUrl::MySql(_) => inventory.instance().store().url().clone(),
            file @ DatabaseUrl::Sqlite(_) => file,
        })
    }

    fn file_name(&self) -> String {
        if self.file == Path::new("-") {
            return "standard input".into();
        }
        self.file.display().to_string()
    }

    async fn preview_or_apply(
        &self,
        inventory: &Inventory,
        file: &StockFile,
    ) -> anyhow::Result<ExitCode> {
        let mut signals = Signals::listen()?;
        let mut screen = Screen::new(file, &self.shown_database(inventory)?)?;
        screen.is_partial = self.from_line > 1;
        let survey = on_heap(|| {
            FirstPassFindings::run(inventory, file, self.from_line, || screen.update_progress())
        });
        let survey = unless_interrupted(&mut signals, survey).await;
        let survey =
            survey.with_context(|| format!("nothing from {} was applied", self.file_name()))?;
        let mut import = files::Import::new(inventory, file, &survey)?;
        let is_allowed = match survey.verdict {
            Verdict::Sound => true,
            Verdict::InvalidRows => self.skip_invalid,
            Verdict::DoubtfulFile => false,
        };
        if self.apply && is_allowed {
            screen.reset_progress_for_pass("applying");
            let applied = self
                .apply_all_batches(inventory, &mut import, &mut screen, &mut signals)
                .await;
            if screen.tally.has_changed_existing_records() {
                command_inventory::wait_for_expiry_of_unshared_caches(&self.settings).await;
            }
            screen.is_partial |= applied.is_err();
            screen.print_applied_summary(&survey);
            applied?;
        } else {
            screen.reset_progress_for_pass("comparing");
            while let Some(report) =
                unless_interrupted(&mut signals, on_heap(|| import.plan_next_batch())).await?
            {
                screen.record_batch(&report);
                if !self.apply {
                    screen.list_changes(&report);
                }
            }
            screen.print_planned_summary(&survey, is_allowed);
        }
        let has_problems = survey.verdict != Verdict::Sound || screen.tally.has_problems();
        Ok(if !has_problems {
            ExitCode::SUCCESS
        } else if is_allowed && screen.tally.has_accepted_rows() {
            ExitCode::from(ROWS_LEFT_OUT_EXIT_STATUS)
        } else {
            ExitCode::FAILURE
        })
    }

    /// Applies the batches one at a time. A signal stops the import only between batches.
    async fn apply_all_batches(
        &self,
        inventory: &Inventory,
        import: &mut files::Import<'_>,
        screen: &mut Screen<'_>,
        signals: &mut Signals,
    ) -> anyhow::Result<()> {
        let mut last_applied = self.from_line.saturating_sub(1);
        let mut is_cache_reachable = true;
        loop {
            let planned = unless_interrupted(signals, on_heap(|| import.plan_next_batch())).await;
            let Some(mut report) =
                planned.with_context(|| self.stopped_after_line_message(last_applied))?
            else {
                let finished = import.finish().await;
                return finished.context("all rows were applied, but the list was not remembered");
            };
            import.apply(&mut report).await.with_context(|| {
                let stopped = self.stopped_after_line_message(last_applied);
                let last = report.last_line;
                format!("{stopped}; some rows up to line {last} may have been applied")
            })?;
            last_applied = report.last_line;
            screen.record_batch(&report);
            // Wait until the caches have been told of this batch, so that pages show it when the
            // import ends. If Redis does not respond, they learn of it from the log.
            is_cache_reachable =
                is_cache_reachable && command_inventory::flush_cache_updates(inventory).await;
        }
    }

    fn stopped_after_line_message(&self, line: u64) -> String {
        let advice = match self.options.add {
            Some(_) => "run the same command again".to_owned(),
            None => format!("continue with --from-line {}", line + 1),
        };
        match line {
            0 => "stopped before the first row".into(),
            _ => format!("stopped after line {line}, the last applied one ({advice})"),
        }
    }
}

fn parse_encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes()).ok_or(
        "expected an encoding such as windows-1252, iso-8859-15, macintosh, gbk or shift_jis",
    )
}

fn parse_line_number(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(|_| "expected a line number")
}
