//! All settings. Each is a flag and an environment variable. Without the feature `service`, only
//! the types remain that `InventoryBuilder` needs too.

#![allow(
    clippy::missing_errors_doc,
    reason = "`SettingsError` says what is wrong and what is allowed"
)]

#[cfg(feature = "service")]
mod age;
#[cfg(feature = "service")]
mod base;
#[cfg(feature = "service")]
mod environment;
mod error;
mod repository_kind;
mod secret;
#[cfg(feature = "service")]
mod service;
#[cfg(feature = "service")]
mod tokens;
#[cfg(feature = "service")]
mod values;
#[cfg(feature = "service")]
mod warm_list;

pub use self::error::SettingsError;
pub use self::repository_kind::RepositoryKind;
pub(crate) use self::secret::Secret;
#[cfg(feature = "service")]
pub(crate) use self::{
    age::parse_age,
    base::DEFAULT_DATABASE,
    environment::{SettingValue, setting_values, without_unusable_variables},
    repository_kind::parse_repository,
    service::Advertise,
    tokens::{Scope, Token},
    values::{LogFormat, TlsFiles, file_parser, number_parser, seconds_parser},
    warm_list::{WarmEntry, WarmList},
};
#[cfg(feature = "service")]
pub use self::{
    base::{MIN_TOKEN_LENGTH, Settings},
    service::ServiceSettings,
    tokens::Tokens,
};

#[cfg(test)]
mod tests;
