//! What `redlock run` locks: all its names, either exclusively or shared with other readers, or one
//! of its slots.

use redlock::{Guard, LockRequest, Redlock, Resource};

use crate::options::Run;
use crate::output::FatalError;

/// The lock that the options ask for.
pub(crate) enum LockTarget<'a> {
    Exclusive(Vec<&'a str>),
    Shared(Vec<&'a str>),
    /// Any one of `NAME:0`, `NAME:1` and so on.
    Slots {
        name: &'a str,
        slots: Vec<String>,
    },
}

impl<'a> LockTarget<'a> {
    pub(crate) fn of(options: &'a Run) -> Result<Self, FatalError> {
        let names = options.resources();
        match (options.slots, &names[..]) {
            (None, _) if options.shared => Ok(Self::Shared(names)),
            (None, _) => Ok(Self::Exclusive(names)),
            (Some(_), [""]) => Err(FatalError::usage(
                "--slots: the name is empty, expected at least 1 byte",
            )),
            (Some(count), &[name]) => {
                let slots = (0..count).map(|slot| format!("{name}:{slot}")).collect();
                Ok(Self::Slots { name, slots })
            }
            (Some(_), _) => Err(FatalError::usage(format!(
                "--slots: expected one name, but got {}",
                names.len()
            ))),
        }
    }

    /// Returns a request that waits for the lock.
    pub(crate) fn waiting_request(&self, redlock: &Redlock) -> LockRequest {
        redlock.always_line_up();
        match self {
            Self::Exclusive(names) => redlock.lock(&names[..]),
            Self::Shared(names) => redlock.lock_shared(&names[..]),
            Self::Slots { slots, .. } => redlock.lock_any(slots),
        }
    }

    /// Returns a request that does not wait.
    pub(crate) fn non_waiting_request(&self, redlock: &Redlock) -> LockRequest {
        match self {
            Self::Exclusive(names) => redlock.try_lock(&names[..]),
            Self::Shared(names) => redlock.try_lock_shared(&names[..]),
            Self::Slots { slots, .. } => redlock.try_lock_any(slots),
        }
    }

    /// Returns the alternative resources. Locking any one of them is enough.
    pub(crate) fn alternative_resources(&self) -> Vec<Resource> {
        match self {
            Self::Exclusive(names) | Self::Shared(names) => vec![Resource::from(&names[..])],
            Self::Slots { slots, .. } => slots.iter().map(Resource::from).collect(),
        }
    }

    /// Returns the names as they were given, for messages.
    pub(crate) fn label(&self) -> String {
        match self {
            Self::Exclusive(names) | Self::Shared(names) => names.join(", "),
            Self::Slots { name, .. } => (*name).to_owned(),
        }
    }

    /// Returns the names that `guard` holds, in the order in which they were given.
    pub(crate) fn locked_names(&self, guard: &Guard) -> Vec<String> {
        match self {
            Self::Exclusive(names) | Self::Shared(names) => {
                names.iter().map(|name| (*name).to_owned()).collect()
            }
            Self::Slots { .. } => guard.resource().names().to_vec(),
        }
    }

    /// Returns the number of the slot that `guard` holds.
    pub(crate) fn held_slot_number(&self, guard: &Guard) -> Option<usize> {
        let Self::Slots { slots, .. } = self else {
            return None;
        };
        let held = guard.resource().names();
        slots.iter().position(|slot| held.contains(slot))
    }
}
