//! Warns of a column of places that is not read as the warehouse.

use super::columns::{Columns, Role};
use crate::files::error::shown;

/// The search for two different places in such a column. A file with one place needs no warehouse.
pub(super) struct PlaceSearch<'a> {
    columns: &'a Columns,
    /// The position of each such column, with its first place.
    firsts: Vec<(usize, Option<String>)>,
    warning: Option<String>,
}

impl<'a> PlaceSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let firsts = columns.unread_places.iter().map(|at| (*at, None));
        Self {
            columns,
            firsts: firsts.collect(),
            warning: None,
        }
    }

    pub(super) fn add(&mut self, cells: &[&str]) {
        if self.warning.is_some() || cells == self.columns.headers() {
            return;
        }
        for (position, first) in &mut self.firsts {
            let Some(place) = cells.get(*position).filter(|place| !place.is_empty()) else {
                continue;
            };
            let first = first.get_or_insert_with(|| (*place).to_owned());
            if first != place && first.to_lowercase() != place.to_lowercase() {
                self.warning = Some(warning(self.columns, *position, [first, place]));
                return;
            }
        }
    }

    pub(super) fn into_warning(self) -> Option<String> {
        self.warning
    }
}

fn warning(columns: &Columns, position: usize, places: [&str; 2]) -> String {
    let [first, second] = places.map(shown);
    let flag = columns.flag(Role::Warehouse, position);
    format!(
        "the column {} has several places, such as {first} and {second}, but is not read as the \
         warehouse. Read it with {}, or ignore it with --column warehouse=",
        shown(&columns.headers()[position]),
        flag.as_deref().unwrap_or("--column warehouse=HEADER")
    )
}
