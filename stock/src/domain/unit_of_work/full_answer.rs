//! The whole result of a request that has succeeded.

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};

use super::Answer;
use crate::domain::hold_row::LostLine;

/// An [`Answer`], and what that frozen type has no room for. Other crates cannot name this type, so
/// it may grow.
#[derive(Debug, Clone)]
pub struct FullAnswer {
    pub(crate) answer: Answer,
    /// Only for the lock of a whole order: what the order has lost.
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
