//! The records of `STOCK_CACHE_WARM`, by their ids or by SKU.

use std::ffi::OsStr;
use std::str::FromStr;

use super::values::parse_stock_key;
use super::{Settings, SettingsError};
use crate::domain::operation::StockKey;
use crate::domain::sku::{InvalidSku, Sku};

/// An entry of the list. A text such as `5/0` means ids, even if a SKU has that name.
#[derive(Debug, Clone)]
pub(crate) enum WarmEntry {
    Key(StockKey),
    Sku(Sku),
}

/// The records to load into the cache.
#[derive(Debug, Clone, Default)]
pub(crate) struct WarmList {
    pub(crate) keys: Vec<StockKey>,
    pub(crate) skus: Vec<Sku>,
}

impl Settings {
    /// Parses `STOCK_CACHE_WARM`. Only the commands that use the list call this, so that a
    /// malformed one does not stop the others.
    pub(crate) fn warm_list(&self) -> Result<WarmList, SettingsError> {
        self.cache_warm
            .iter()
            .map(|entry| parse_entry(entry))
            .collect()
    }
}

impl WarmList {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.skus.is_empty()
    }
}

impl FromStr for WarmEntry {
    type Err = InvalidSku;

    fn from_str(text: &str) -> Result<Self, InvalidSku> {
        match parse_stock_key(text) {
            Ok(key) => Ok(Self::Key(key)),
            Err(_) => Sku::new(text.trim()).map(Self::Sku),
        }
    }
}

impl FromIterator<WarmEntry> for WarmList {
    fn from_iter<I: IntoIterator<Item = WarmEntry>>(entries: I) -> Self {
        let mut list = Self::default();
        for entry in entries {
            match entry {
                WarmEntry::Key(key) => list.keys.push(key),
                WarmEntry::Sku(sku) => list.skus.push(sku),
            }
        }
        list
    }
}

fn parse_entry(entry: &OsStr) -> Result<WarmEntry, SettingsError> {
    let shown = entry.to_string_lossy();
    let invalid = |reason| SettingsError::new("STOCK_CACHE_WARM", shown.escape_debug(), reason);
    let text = entry
        .to_str()
        .ok_or_else(|| invalid("expected UTF-8".to_owned()))?;
    text.parse()
        .map_err(|error: InvalidSku| invalid(error.to_string()))
}
