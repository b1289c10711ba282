//! Rows of any table, and their digest.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use crate::store::db::statement::Value;

/// A value of a row. `None` is NULL.
#[derive(Debug, Hash)]
pub(super) enum Cell {
    Number(Option<u64>),
    Text(Option<String>),
}

/// A row, in the order of its table's columns.
pub(super) type Cells = Vec<Cell>;

impl Cell {
    pub(super) fn value(&self) -> Value<'_> {
        match self {
            Self::Number(number) => (*number).into(),
            Self::Text(text) => text.as_deref().into(),
        }
    }

    /// The maximum number of bytes that this value takes up in a statement, where strings are
    /// hex-encoded.
    pub(super) fn max_encoded_len(&self) -> usize {
        match self {
            Self::Text(Some(text)) => 20 + 2 * text.len(),
            Self::Text(None) | Self::Number(_) => 20,
        }
    }
}

/// A checksum of a set of rows. It ignores their order, because databases sort strings differently.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RowsDigest {
    pub(super) rows: u64,
    sum_of_hashes: u64,
}

impl RowsDigest {
    pub(super) fn add(&mut self, rows: &[Cells]) {
        for row in rows {
            let mut hasher = DefaultHasher::new();
            row.hash(&mut hasher);
            self.sum_of_hashes = self.sum_of_hashes.wrapping_add(hasher.finish());
            self.rows += 1;
        }
    }
}
