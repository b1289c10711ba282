//! The effect of operations on levels, written again independently, because the program's own
//! version is under test.

use crate::record::Logged;

/// Available, locked, reserved.
pub(super) type Levels = [i64; 3];

/// Applies the operation of an entry to levels, even if it would be refused.
pub(super) fn apply([available, locked, reserved]: Levels, entry: &Logged) -> Levels {
    let n = entry.quantity;
    match entry.action.as_str() {
        "lock" => [available - n, locked + n, reserved],
        "unlock" => [available + n, locked - n, reserved],
        "reserve" => [available, locked - n, reserved + n],
        "release" => [available + n, locked, reserved - n],
        "deduct" => [available, locked, reserved - n],
        "add" => [available + n, locked, reserved],
        _ => [n - locked - reserved, locked, reserved],
    }
}
