//! The rules by which workers distribute names among themselves.
//!
//! Each name is an ordinary lock. These rules only decide who asks for a name and who releases it,
//! so exclusion never depends on them.

pub(crate) mod balance;
pub(crate) mod group;
pub(crate) mod pace;
