//! Counts the rows of an import by their outcome.

use crate::files::Outcome;

/// The words for created records, reset records, given SKUs, new products and absent records without available units.
pub(super) type Tense = [&'static str; 5];

pub(super) const PLANNED: Tense = [
    "to create",
    "to reset",
    "to get a SKU",
    "to regroup",
    "absent and to set to zero",
];
pub(super) const APPLIED: Tense = [
    "created",
    "reset",
    "got a SKU",
    "regrouped",
    "absent and set to zero",
];

/// Each row is counted once, but a new product counts in addition to the other changes of its row.
#[derive(Debug, Default)]
pub(super) struct Tally {
    creations: u64,
    resets: u64,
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
        self.creations + self.resets + self.namings + self.regroupings + self.removals
    }

    /// Whether caches may have old levels or products.
    pub(super) fn has_changed_records(&self) -> bool {
        self.resets + self.regroupings + self.removals > 0
    }

    pub(super) fn has_problems(&self) -> bool {
        self.invalid + self.refused > 0
    }

    /// Whether there are rows, and none has a quantity.
    pub(super) fn is_blank(&self) -> bool {
        let changed = self.creations + self.resets + self.namings + self.regroupings;
        let with_quantity = changed + self.unchanged + self.existing;
        self.blank > 0 && with_quantity == 0 && !self.has_problems()
    }

    /// One line. It leaves out rare outcomes that no row had.
    pub(super) fn summary(&self, [create, reset, name, regroup, remove]: Tense) -> String {
        let usual = [
            (self.creations, create),
            (self.resets, reset),
            (self.unchanged, "unchanged"),
        ];
        let rare = [
            (self.namings, name),
            (self.regroupings, regroup),
            (self.removals, remove),
            (self.existing, "left alone"),
            (self.blank, "without a quantity"),
            (self.repeated, "repeated"),
            (self.invalid, "invalid"),
            (self.refused, "refused"),
        ];
        let counts = usual
            .into_iter()
            .chain(rare.into_iter().filter(|(rows, _)| *rows > 0));
        let counts: Vec<_> = counts
            .map(|(rows, what)| format!("{rows} {what}"))
            .collect();
        counts.join(", ")
    }
}
