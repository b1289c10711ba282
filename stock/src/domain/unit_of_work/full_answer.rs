//! The whole result of a request that has succeeded.

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};

use super::Answer;
use crate::domain::hold_row::LostLine;

/// An [`Answer`] plus the fields that cannot be added to that public type. Other crates cannot name
/// this type, so it is free to gain fields.
#[derive(Debug, Clone)]
pub struct FullAnswer {
    pub(crate) answer: Answer,
    /// The units that the order has lost. Set only for a lock of a whole order.
    pub(crate) lost_lines: Vec<LostLine>,
}

impl From<Answer> for FullAnswer {
    fn from(answer: Answer) -> Self {
        let lost_lines = Vec::new();
        Self { answer, lost_lines }
    }
}

impl Deref for FullAnswer {
    type Target = Answer;

    fn deref(&self) -> &Answer {
        &self.answer
    }
}

impl DerefMut for FullAnswer {
    fn deref_mut(&mut self) -> &mut Answer {
        &mut self.answer
    }
}

impl Borrow<Answer> for FullAnswer {
    fn borrow(&self) -> &Answer {
        &self.answer
    }
}
