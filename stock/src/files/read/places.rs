//! Finds columns of places that are not read as the warehouse.

use super::columns::{Columns, Role};
use crate::files::error::shown;

/// An unread column with several places. A file with only one place needs no warehouse.
#[derive(Debug)]
pub(super) struct UnreadPlaces {
    pub(super) position: usize,
    /// Its first two different places.
    examples: Vec<String>,
}

/// The search for such columns.
pub(super) struct PlaceSearch<'a> {
    columns: &'a Columns,
    candidates: Vec<UnreadPlaces>,
}

impl<'a> PlaceSearch<'a> {
    pub(super) fn new(columns: &'a Columns) -> Self {
        let candidates = columns.unread_places.iter().map(|&position| UnreadPlaces {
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
        for UnreadPlaces { position, examples } in &mut self.candidates {
            let place = cells.get(*position).copied().unwrap_or_default();
            let differs =
                |known: &String| known != place && known.to_lowercase() != place.to_lowercase();
            if examples.len() < 2
                && self.columns.is_place(*position, place)
                && examples.iter().all(differs)
            {
                examples.push(place.to_owned());
            }
        }
    }

    pub(super) fn into_found(mut self) -> Vec<UnreadPlaces> {
        self.candidates.retain(|column| column.examples.len() > 1);
        self.candidates
    }
}

impl UnreadPlaces {
    pub(super) fn warning(&self, columns: &Columns) -> String {
        let examples = Vec::from_iter(self.examples.iter().map(|place| shown(place)));
        format!(
            "the column {} lists several locations, such as {}, but is not read as the warehouse. \
             Read it with {}, or ignore it with --column warehouse=",
            shown(&columns.headers()[self.position]),
            examples.join(" and "),
            columns.flag_or_placeholder(Role::Warehouse, self.position)
        )
    }
}
