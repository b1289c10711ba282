//! Counts the rows of an import by their outcome.

use crate::files::Outcome;

/// The words for the changes of rows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tense {
    create: &'static str,
    reset: &'static str,
    add: &'static str,
    name: &'static str,
    regroup: &'static str,
    remove: &'static str,
}

pub(super) const PLANNED: Tense = Tense {
    create: "to create",
    reset: "to reset",
    add: "to add to",
    name: "to get a SKU",
    regroup: "to regroup",
    remove: "absent and to set to zero",
};

pub(super) const APPLIED: Tense = Tense {
    create: "created",
    reset: "reset",
    add: "added to",
    name: "got a SKU",
    regroup: "regrouped",
    remove: "absent and set to zero",
};

/// Each row is counted once, but a new product counts in addition to the other changes of its row.
#[derive(Debug, Default)]
pub(super) struct Tally {
    creations: u64,
    resets: u64,
    additions: u64,
    booked: u64,
    namings: u64,
    regroupings: u64,
    removals: u64,
    existing: u64,
    unchanged: u64,
    blank: u64,
    repeated: u64,
    invalid: u64,
    refused: u64,
}

impl Tally {
    pub(super) fn add(&mut self, outcome: &Outcome) {
        if matches!(outcome, Outcome::Changed(plan) if plan.regroups.is_some()) {
            self.regroupings += 1;
        }
        *match outcome {
            Outcome::Changed(plan) if plan.creates() => &mut self.creations,
            Outcome::Changed(plan) if plan.adds.is_some() => &mut self.additions,
            Outcome::Booked => &mut self.booked,
            Outcome::Changed(plan) if plan.resets().is_some() => &mut self.resets,
            Outcome::Changed(plan) if plan.names => &mut self.namings,
            Outcome::Removed(_) => &mut self.removals,
            Outcome::Existing => &mut self.existing,
            Outcome::Changed(plan) if plan.regroups.is_some() => return,
            Outcome::Changed(_) | Outcome::Unchanged => &mut self.unchanged,
            Outcome::Blank => &mut self.blank,
            Outcome::Repeated => &mut self.repeated,
            Outcome::Invalid(_) => &mut self.invalid,
            Outcome::Refused(_) => &mut self.refused,
        } += 1;
    }

    pub(super) fn changes(&self) -> u64 {
        let of_levels = self.resets + self.additions + self.removals;
        self.creations + of_levels + self.namings + self.regroupings
    }

    /// Whether caches may have old levels or products.
    pub(super) fn has_changed_records(&self) -> bool {
        self.resets + self.additions + self.regroupings + self.removals > 0
    }

    pub(super) fn has_problems(&self) -> bool {
        self.invalid + self.refused > 0
    }

    /// Whether there are rows, and none has a quantity.
    pub(super) fn is_blank(&self) -> bool {
        let changed = self.changes() - self.removals;
        let with_quantity = changed + self.unchanged + self.existing + self.booked;
        self.blank > 0 && with_quantity == 0 && !self.has_problems()
    }

    /// One line about a count.
    pub(super) fn summary(&self, tense: Tense) -> String {
        let usual = [
            (self.creations, tense.create),
            (self.resets, tense.reset),
            (self.unchanged, "unchanged"),
        ];
        let rare = [
            (self.namings, tense.name),
            (self.regroupings, tense.regroup),
            (self.removals, tense.remove),
            (self.existing, "left alone"),
            (self.blank, "without a quantity"),
            (self.repeated, "repeated"),
        ];
        self.line(usual, &rare)
    }

    /// One line about a delivery.
    pub(super) fn summary_of_delivery(&self, tense: Tense) -> String {
        let usual = [
            (self.creations, tense.create),
            (self.additions, tense.add),
            (self.booked, "already booked"),
        ];
        let rare = [
            (self.unchanged, "unchanged"),
            (self.blank, "without a quantity"),
            (self.repeated, "summed with an earlier row"),
        ];
        self.line(usual, &rare)
    }

    /// Leaves out the rare outcomes that no row had.
    fn line(&self, usual: [(u64, &str); 3], rare: &[(u64, &str)]) -> String {
        let problems = [(self.invalid, "invalid"), (self.refused, "refused")];
        let rare = rare.iter().copied().chain(problems);
        let counts = usual.into_iter().chain(rare.filter(|(rows, _)| *rows > 0));
        let counts: Vec<_> = counts
            .map(|(rows, what)| format!("{rows} {what}"))
            .collect();
        counts.join(", ")
    }
}
