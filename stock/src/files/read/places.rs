//! Finds columns of places that are not read as the warehouse.

use super::columns::{Columns, Role};
use crate::files::error::quoted;

/// An unread column that lists several locations. A file with a single location does not need a
/// warehouse column.
#[derive(Debug)]
pub(super) struct UnreadLocations {
    pub(super) position: usize,
    /// The first two distinct locations in the column.
    examples: Vec<String>,
}

/// Looks for columns that list several locations but are not read as the warehouse.
pub(super) struct LocationSearch<'a> {
    columns: &'a Columns,
    candidates: Vec<UnreadLocations>,
}

impl<'a> LocationSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let candidates = columns
            .unread_locations
            .iter()
            .map(|&position| UnreadLocations {
                position,
                examples: Vec::new(),
            });
        Self {
            columns,
            candidates: candidates.collect(),
        }
    }

    pub(super) fn add(&mut self, cells: &[&str]) {
        if cells == self.columns.headers() {
            return;
        }
        for UnreadLocations { position, examples } in &mut self.candidates {
            let location = cells.get(*position).copied().unwrap_or_default();
            let differs = |known: &String| {
                known != location && known.to_lowercase() != location.to_lowercase()
            };
            if examples.len() < 2
                && self.columns.is_location(*position, location)
                && examples.iter().all(differs)
            {
                examples.push(location.to_owned());
            }
        }
    }

    pub(super) fn into_found(mut self) -> Vec<UnreadLocations> {
        self.candidates.retain(|column| column.examples.len() > 1);
        self.candidates
    }
}

impl UnreadLocations {
    pub(super) fn warning(&self, columns: &Columns) -> String {
        let examples = Vec::from_iter(self.examples.iter().map(|location| quoted(location)));
        format!(
            "the column {} lists several locations, such as {}, but is not read as the warehouse. \
             Read it with {}, or ignore it with --column warehouse=",
            quoted(&columns.headers()[self.position]),
            examples.join(" and "),
            columns.flag_or_placeholder(Role::Warehouse, self.position)
        )
    }
}
