//! Groups the lines of a file by what they are about, using only hashes.

use std::hash::{BuildHasher as _, Hash, RandomState};

/// Records that a line gives some subject a value, for example a record its quantity. The subject
/// and the value are stored as hashes.
#[derive(Debug, Clone, Copy)]
pub(super) struct LineClaim<T> {
    subject: u64,
    pub(super) line: u64,
    pub(super) value: u64,
    pub(super) detail: T,
}

/// Claims about one kind of subject.
#[derive(Debug, Default)]
pub(super) struct LineClaims<T = ()> {
    hasher: RandomState,
    claims: Vec<LineClaim<T>>,
}

impl<T> LineClaims<T> {
    pub(super) fn add(&mut self, line: u64, subject: impl Hash, value: impl Hash, detail: T) {
        self.claims.push(LineClaim {
            subject: self.hasher.hash_one(&subject),
            line,
            // Hash the subject together with the value. Then two subjects whose hashes collide
            // never seem to have the same value.
            value: self.hasher.hash_one((value, &subject)),
            detail,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    pub(super) fn sort(&mut self) {
        self.claims
            .sort_unstable_by_key(|claim| (claim.subject, claim.line));
    }

    /// Sorts the claims, and groups them by subject, in line order. A subject with only one claim
    /// gets no group.
    pub(super) fn groups(&mut self) -> impl Iterator<Item = &[LineClaim<T>]> {
        self.sort();
        let groups = self.claims.chunk_by(|a, b| a.subject == b.subject);
        groups.filter(|claims| claims.len() > 1)
    }

    /// Returns the lines that give this subject a different value. The claims must already be
    /// sorted.
    pub(super) fn conflicting_lines(&self, subject: impl Hash, value: impl Hash) -> Vec<u64> {
        let value = self.hasher.hash_one((value, &subject));
        let subject = self.hasher.hash_one(&subject);
        let first = self.claims.partition_point(|claim| claim.subject < subject);
        let rest = self.claims[first..].iter();
        let claims = rest.take_while(|claim| claim.subject == subject);
        let others = claims.filter(|claim| claim.value != value);
        others.map(|claim| claim.line).collect()
    }
}
