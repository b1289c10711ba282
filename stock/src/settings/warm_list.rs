//! The records of `STOCK_CACHE_WARM`, by their ids or by SKU.
//!
//! The public field [`Settings::cache_warm`](super::Settings::cache_warm) can hold only ids. So the
//! commands that warm the cache give its flag another parser, with [`accept_skus`]. [`WarmList`]
//! then takes the values out of the matches, and the public field stays empty.

use std::any::TypeId;
use std::ffi::OsStr;
use std::str::FromStr;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};

use super::values::parse_stock_key;
use crate::domain::operation::StockKey;
use crate::domain::sku::{InvalidSku, Sku};

/// The id of the flag `--cache-warm`.
const CACHE_WARM_ARG_ID: &str = "cache_warm";

const CACHE_WARM_HELP: &str = "Records that `stock serve` loads into the cache at startup, separated by commas. Give each as a \
 SKU, which covers all its warehouses, or as VARIANT/WAREHOUSE ids. Requires REDIS_HOST";

/// The records to load into the cache.
#[derive(Debug, Clone, Default)]
pub(crate) struct WarmList {
    pub(crate) keys: Vec<StockKey>,
    pub(crate) skus: Vec<Sku>,
}

/// An entry of the list. A text such as `5/0` means ids, even if a SKU has that name.
#[derive(Debug, Clone)]
pub(crate) enum WarmEntry {
    Key(StockKey),
    Sku(Sku),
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

/// Lets the flag `--cache-warm` take SKUs. The command must flatten a [`WarmList`] before its
/// settings.
pub(crate) fn accept_skus(arg: Arg) -> Arg {
    if arg.get_id() != CACHE_WARM_ARG_ID {
        return arg;
    }
    arg.value_parser(value_parser!(WarmEntry))
        .help(CACHE_WARM_HELP)
}

/// Whether `arg` is the `--cache-warm` that accepts only ids, but its variable's `value` contains a
/// SKU.
pub(super) fn has_skus_for_ids_only_flag(arg: &Arg, value: &OsStr) -> bool {
    let is_sku = |entry: &str| matches!(entry.parse(), Ok(WarmEntry::Sku(_)));
    arg.get_id() == CACHE_WARM_ARG_ID
        && arg.get_value_parser().type_id() == TypeId::of::<StockKey>()
        && value.to_string_lossy().split(',').any(is_sku)
}

/// Adds no flag, because `Settings` declares `--cache-warm`. With this, clap can hand the values of
/// that flag to the list.
impl Args for WarmList {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for WarmList {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Self::from_arg_matches_mut(&mut matches.clone())
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, clap::Error> {
        let entries = matches.remove_many::<WarmEntry>(CACHE_WARM_ARG_ID);
        Ok(entries.into_iter().flatten().collect())
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
