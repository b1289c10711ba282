//! Lists in bodies. A parsed item can need a hundred times the memory of its text, so each list has
//! a limit.

use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use serde::de::{Error, IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// An item of a list in a body.
pub(in crate::service::api) trait Listed {
    /// The most items of a list.
    const MOST: usize;
    /// What an error calls the items.
    const PLURAL: &str;
}

/// A list that is rejected while it is parsed if it has too many items.
#[derive(Debug)]
pub(in crate::service::api) struct Bounded<T>(Vec<T>);

impl<T> Deref for Bounded<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<'de, T: Listed + Deserialize<'de>> Deserialize<'de> for Bounded<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(ListVisitor(PhantomData))
    }
}

struct ListVisitor<T>(PhantomData<T>);

impl<'de, T: Listed + Deserialize<'de>> Visitor<'de> for ListVisitor<T> {
    type Value = Bounded<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list of {}", T::PLURAL)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Bounded<T>, A::Error> {
        let mut items = Vec::new();
        while items.len() < T::MOST {
            match list.next_element()? {
                Some(item) => items.push(item),
                None => return Ok(Bounded(items)),
            }
        }
        let mut count = items.len();
        while list.next_element::<IgnoredAny>()?.is_some() {
            count += 1;
        }
        if count > T::MOST {
            let error = format_args!("{count} {}; expected 1 to {}", T::PLURAL, T::MOST);
            return Err(A::Error::custom(error));
        }
        Ok(Bounded(items))
    }
}
