//! `stock config`: prints every setting, its value and its source.

use clap::ArgMatches;
use comfy_table::Table;
use comfy_table::presets::UTF8_FULL_CONDENSED;
use serde_json::json;

use super::output::say;
use crate::settings::{Shown, shown};

/// Prints the settings. Secrets are masked.
pub(crate) fn print_config(matches: &ArgMatches, as_json: bool) -> anyhow::Result<()> {
    let settings = shown(matches);
    if as_json {
        let settings = settings.iter().map(|shown| {
            let Shown { variable, flag, value, source } = shown;
            json!({ "name": variable, "flag": flag, "value": value, "source": source, "from": describe_source(shown) })
        });
        return say(serde_json::to_string_pretty(&settings.collect::<Vec<_>>())?);
    }
    let mut table = Table::new();
    table
        .load_style(UTF8_FULL_CONDENSED)
        .set_header(["setting", "value", "from"]);
    for shown in &settings {
        let value = shown.value.clone().unwrap_or_else(|| "-".to_owned());
        table.add_row([shown.variable.clone(), value, describe_source(shown)]);
    }
    say(table)
}

/// The source of a value: `flag --bind`, `env STOCK_BIND`, or `default`.
fn describe_source(shown: &Shown) -> String {
    match shown.source {
        "flag" => format!("flag {}", shown.flag),
        "env" => format!("env {}", shown.variable),
        source => source.to_owned(),
    }
}
