//! The format of a lock key's value, and of the owner that it names.

use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as URL_SAFE_NO_PAD;

use crate::protocol::truncation::{truncate_for_message, truncate_with_reported_length};
use crate::protocol::waiters::is_reservation;

/// The start of a shared lock's value, which is followed by the list of readers.
pub(crate) const SHARED_LOCK_PREFIX: &str = "redlock:shared";
/// Prepended to a writer's value if it starts with [`SHARED_LOCK_PREFIX`]. No owner label can
/// contain this character.
pub(super) const SHARED_PREFIX_ESCAPE: &str = "\t";
/// The owner that is reported for a key whose value is hidden, because it [may be
/// data](may_be_data).
pub(crate) const HIDDEN_OWNER: &str = "an unknown client";
/// The length of the random part of a value.
const VALUE_RANDOM_PART_LEN: usize = 27;

/// Returns the part of a lock's `value` that identifies its holder. For a shared lock, it does not
/// depend on which readers hold the lock.
pub(crate) fn holder_id(value: &[u8]) -> &[u8] {
    match value.strip_prefix(SHARED_LOCK_PREFIX.as_bytes()) {
        Some([b'\n', ..]) => SHARED_LOCK_PREFIX.as_bytes(),
        _ => value,
    }
}

/// Builds the value for one attempt: the readable owner, a colon, and 20 random bytes in base64.
/// With a short owner, this fits in the 44 bytes that Redis stores in a single allocation.
pub(crate) fn new_lock_value(owner: &str, random: [u8; 20]) -> String {
    let mut value = vec![b':'; owner.len() + 1 + VALUE_RANDOM_PART_LEN];
    value[..owner.len()].copy_from_slice(owner.as_bytes());
    let encoded = URL_SAFE_NO_PAD.encode_slice(random, &mut value[owner.len() + 1..]);
    encoded.expect("20 bytes have 27 characters in base64");
    String::from_utf8(value).expect("an owner and base64 are text")
}

/// Returns the owner that names this process: `host:pid`.
pub(crate) fn default_owner() -> String {
    format!("{}:{}", host_name(), std::process::id())
}

/// Returns the name of this machine, in at most 100 visible ASCII characters.
#[must_use]
pub fn host_name() -> String {
    let host = cfg_select! {
        unix => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        _ => std::env::var("COMPUTERNAME").unwrap_or_else(|_| "host".to_owned()),
    };
    host.chars()
        .filter(char::is_ascii_graphic)
        .take(100)
        .collect()
}

/// If `owner` is too long or would make values hard to read, returns it formatted for an error
/// message.
pub(crate) fn format_owner_if_invalid(owner: &str) -> Option<String> {
    let is_valid = owner.len() <= 128 && is_printable(owner);
    (!is_valid).then(|| truncate_for_message(owner).escape_debug().to_string())
}

fn is_printable(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// Returns the owner in a lock's `value`, or the whole value if another kind of client has set it.
pub(crate) fn owner_of(value: &[u8]) -> String {
    let Some(owner) = strip_random_suffix(value).filter(|owner| !owner.is_empty()) else {
        return truncate_with_reported_length(&value.escape_ascii().to_string(), value.len());
    };
    let owner = owner.trim_prefix(SHARED_PREFIX_ESCAPE.as_bytes());
    match str::from_utf8(owner) {
        Ok(owner) if is_printable(owner) => owner.to_owned(),
        _ => owner.escape_ascii().to_string(),
    }
}

/// Returns the `owner` of a lock as a message should show it, replacing the marker of a shared lock
/// with "readers".
pub fn holder_in_words(owner: &str) -> &str {
    if owner == SHARED_LOCK_PREFIX {
        "readers"
    } else {
        owner
    }
}

/// Whether a lock's `value` has the form of [`new_lock_value`].
pub(crate) fn is_from_this_crate(value: &[u8]) -> bool {
    strip_random_suffix(value).is_some()
}

/// Whether a key with this `value` and this much time `remaining` may be an application's data,
/// such as a cache entry. No lease lasts longer than `max_ttl`, and only this crate's locks outlive
/// their leases. Messages must not show such a value.
pub(crate) fn may_be_data(value: &[u8], remaining: Option<Duration>, max_ttl: Duration) -> bool {
    let is_ours = is_from_this_crate(value)
        || is_reservation(value)
        || value.starts_with(SHARED_LOCK_PREFIX.as_bytes());
    remaining.is_none_or(|remaining| remaining > max_ttl && !is_ours)
}

/// Strips the random suffix from `value`. Returns `None` if the value is not in this crate's
/// format.
fn strip_random_suffix(value: &[u8]) -> Option<&[u8]> {
    let own = value
        .len()
        .checked_sub(VALUE_RANDOM_PART_LEN + 1)
        .and_then(|end| Some((value.get(..end)?, value.get(end..)?)));
    let is_random = |text: &[u8]| {
        text.iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte))
    };
    match own {
        Some((owner, [b':', random @ ..])) if is_random(random) => Some(owner),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_value_is_printable_and_starts_with_its_owner() {
        let value = new_lock_value("host:7", [0xff; 20]);
        assert_eq!(value, format!("host:7:{}8", "_".repeat(26)));
        assert!(new_lock_value("ip-10-0-0-1:1234", [0; 20]).len() <= 44);
        assert_eq!(format_owner_if_invalid(&"x".repeat(128)), None);
    }

    #[test]
    fn the_owner_is_parsed_from_a_lock_value_and_a_foreign_value_is_shown_as_is() {
        let owner = |value: &str| owner_of(value.as_bytes());
        assert_eq!(owner(&new_lock_value("host:7", [0xff; 20])), "host:7");
        assert_eq!(
            owner(&new_lock_value("10.0.0.7:8080", [0; 20])),
            "10.0.0.7:8080"
        );
        for foreign in [
            "",
            "x",
            "c0ffee00c0ffee00c0ffee00c0ffee00c0ffee00",
            &new_lock_value("", [1; 20]),
            "job:started at 2024-01-01 12.00",
        ] {
            assert_eq!(owner(foreign), foreign);
        }
        assert_eq!(owner(&new_lock_value("a\nb", [0; 20])), "a\\nb");
        assert_eq!(owner_of(&[0xff, b'"']), "\\xff\\\"");
        assert!(owner_of(&[0; 1 << 20]).len() < 100);
        let binary = owner_of(&[0xac; 20]);
        assert!(binary.ends_with("… (20 bytes)"), "{binary}");
    }
}
