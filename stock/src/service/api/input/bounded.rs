//! Lists in bodies. A parsed item can need a hundred times the memory of its text, so each list has
//! a limit.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::de::{Error, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// An item of a list in a body.
pub(in crate::service::api) trait ListElement {
    /// The most items of a list.
    const MAX_COUNT: usize;
    /// What an error calls the items.
    const PLURAL_NAME: &str;
}

/// A list that is rejected while it is parsed if it has too many items.
#[derive(Debug)]
pub(in crate::service::api) struct BoundedList<T>(Vec<T>);

impl<T> Deref for BoundedList<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<'de, T: ListElement + Deserialize<'de>> Deserialize<'de> for BoundedList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ListVisitor(PhantomData))
    }
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: ListElement + Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = BoundedList<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list of {}", T::PLURAL_NAME)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<BoundedList<T>, A::Error> {
        let mut items = Vec::new();
        while items.len() < T::MAX_COUNT {
            match list.next_element()? {
                Some(item) => items.push(item),
                None => return Ok(BoundedList(items)),
            }
        }
        let mut count = items.len();
        while list.next_element::<IgnoredAny>()?.is_some() {
            count += 1;
        }
        if count > T::MAX_COUNT {
            let error = format_args!("{count} {}; expected 1 to {}", T::PLURAL_NAME, T::MAX_COUNT);
            return Err(A::Error::custom(error));
        }
        Ok(BoundedList(items))
    }
}
