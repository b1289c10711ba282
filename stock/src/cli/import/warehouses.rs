//! Advice for the warehouses that a file knows only by name.

use crate::files::{Survey, quoted, shell_argument};

/// How many of the database's existing warehouses are listed in the advice.
const MAX_LISTED_WAREHOUSES: usize = 20;

/// Suggests `--warehouse` flags for the warehouse names in the file. Returns `None` if every
/// warehouse already has a number.
pub(super) fn warehouse_advice(survey: &Survey) -> Option<String> {
    let first = survey.unnumbered.first()?;
    let names: Vec<_> = survey.unnumbered.iter().map(|name| quoted(name)).collect();
    let advice = if survey.stock.warehouses.is_empty() {
        format!("Add {}", suggested_warehouse_flags(survey))
    } else {
        // List the existing warehouses, and let the user choose the numbers. A guessed number could
        // overwrite the stock of another warehouse, or put the same units on sale twice.
        let stored = survey.stock.warehouses.iter().take(MAX_LISTED_WAREHOUSES);
        let stored: Vec<_> = stored.map(ToString::to_string).collect();
        format!(
            "The database has records in warehouse {}. Give each location its existing number, or \
             an unused number if it is new, as in {}",
            stored.join(", "),
            warehouse_flag(first, "NUMBER")
        )
    };
    Some(format!(
        "these warehouses need a number: {}. Orders use warehouse 0 by default. {advice}",
        names.join(", ")
    ))
}

/// Gives each name the smallest number that the file does not use yet.
fn suggested_warehouse_flags(survey: &Survey) -> String {
    let is_free = |number: &u64| survey.warehouses.iter().all(|id| id.get() != *number);
    let numbered = survey.unnumbered.iter().zip((0..).filter(is_free));
    let flags = numbered.map(|(name, number)| warehouse_flag(name, &number.to_string()));
    flags.collect::<Vec<_>>().join(" ")
}

fn warehouse_flag(name: &str, number: &str) -> String {
    let value =
        shell_argument(&format!("{name}={number}")).unwrap_or_else(|| format!("NAME={number}"));
    format!("--warehouse {value}")
}
