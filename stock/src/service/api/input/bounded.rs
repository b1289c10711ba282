//! Limits the length of lists in request bodies, because a parsed element can take a hundred times
//! as much memory as its text.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::de::{Error, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// A type that can be an element of a [`BoundedList`].
pub(in crate::service::api) trait ListElement {
    /// The maximum number of elements in one list.
    const MAX_COUNT: usize;
    /// What error messages call the elements, such as "lines".
    const PLURAL_NAME: &str;
}

/// A list that fails to deserialize if it has too many elements.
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
