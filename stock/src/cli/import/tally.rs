//! Counts the rows of an import by their outcome.

use crate::files::RowOutcome;

/// How the summary line words each kind of change, such as "to create" or "created".
#[derive(Debug, Clone, Copy)]
pub(super) struct SummaryWords {
    create: &'static str,
    reset: &'static str,
    add: &'static str,
    assign_sku: &'static str,
    regroup: &'static str,
    remove: &'static str,
}

pub(super) const PLANNED_WORDS: SummaryWords = SummaryWords {
    create: "to create",
    reset: "to reset",
    add: "to add to",
    assign_sku: "to get a SKU",
    regroup: "to regroup",
    remove: "absent and to set to zero",
};

pub(super) const APPLIED_WORDS: SummaryWords = SummaryWords {
    create: "created",
    reset: "reset",
    add: "added to",
    assign_sku: "got a SKU",
    regroup: "regrouped",
    remove: "absent and set to zero",
};

/// The number of rows with each outcome. Each row is counted once, except that a move to another
/// product is counted on top of the row's other change.
#[derive(Debug, Default)]
pub(super) struct Tally {
    creations: u64,
    resets: u64,
    additions: u64,
    booked: u64,
    assigned_skus: u64,
    regroupings: u64,
    removals: u64,
    existing: u64,
    unchanged: u64,
    blank: u64,
    totals: u64,
    repeated: u64,
    invalid: u64,
    refused: u64,
}

impl Tally {
    pub(super) fn add(&mut self, outcome: &RowOutcome) {
        if matches!(outcome, RowOutcome::Changed(plan) if plan.regroups.is_some()) {
            self.regroupings += 1;
        }
        *match outcome {
            RowOutcome::Changed(plan) if plan.creates_record() => &mut self.creations,
            RowOutcome::Changed(plan) if plan.adds.is_some() => &mut self.additions,
            RowOutcome::Booked => &mut self.booked,
            RowOutcome::Changed(plan) if plan.record_to_reset().is_some() => &mut self.resets,
            RowOutcome::Changed(plan) if plan.assigns_sku => &mut self.assigned_skus,
            RowOutcome::Removed(_) => &mut self.removals,
            RowOutcome::Existing => &mut self.existing,
            RowOutcome::Changed(plan) if plan.regroups.is_some() => return,
            RowOutcome::Changed(_) | RowOutcome::Unchanged => &mut self.unchanged,
            RowOutcome::Blank => &mut self.blank,
            RowOutcome::ClosingTotal => &mut self.totals,
            RowOutcome::Repeated => &mut self.repeated,
            RowOutcome::Invalid(_) => &mut self.invalid,
            RowOutcome::Refused(_) => &mut self.refused,
        } += 1;
    }

    pub(super) fn change_count(&self) -> u64 {
        let level_changes = self.resets + self.additions + self.removals;
        self.creations + level_changes + self.assigned_skus + self.regroupings
    }

    /// Whether existing records changed, so that caches may hold stale levels or products.
    pub(super) fn has_changed_existing_records(&self) -> bool {
        self.resets + self.additions + self.regroupings + self.removals > 0
    }

    pub(super) fn has_invalid_rows(&self) -> bool {
        self.invalid > 0
    }

    pub(super) fn has_problems(&self) -> bool {
        self.invalid + self.refused > 0
    }

    /// Whether the import changes anything, or has found a row that needs no change.
    pub(super) fn has_accepted_rows(&self) -> bool {
        self.change_count() + self.unchanged + self.existing + self.booked > 0
    }

    /// Whether there are rows, and none has a quantity.
    pub(super) fn has_only_blank_rows(&self) -> bool {
        let changed = self.change_count() - self.removals;
        let with_quantity = changed + self.unchanged + self.existing + self.booked;
        self.blank > 0 && with_quantity == 0 && !self.has_problems()
    }

    /// Returns the summary line for a stock count.
    pub(super) fn stock_count_summary(&self, words: SummaryWords) -> String {
        let usual = [
            (self.creations, words.create),
            (self.resets, words.reset),
            (self.unchanged, "unchanged"),
        ];
        let rare = [
            (self.assigned_skus, words.assign_sku),
            (self.regroupings, words.regroup),
            (self.removals, words.remove),
            (self.existing, "left alone"),
            (self.blank, "without a quantity"),
            (self.repeated, "repeated"),
        ];
        self.format_counts(usual, &rare)
    }

    /// Returns the summary line for a delivery.
    pub(super) fn delivery_summary(&self, words: SummaryWords) -> String {
        let usual = [
            (self.creations, words.create),
            (self.additions, words.add),
            (self.booked, "already booked"),
        ];
        let rare = [
            (self.unchanged, "unchanged"),
            (self.blank, "without a quantity"),
            (self.repeated, "summed with an earlier row"),
        ];
        self.format_counts(usual, &rare)
    }

    /// Joins the counts into one line. The `usual` counts always appear, and the others only if
    /// they are not zero.
    fn format_counts(&self, usual: [(u64, &str); 3], rare: &[(u64, &str)]) -> String {
        let skipped = [
            (self.totals, "total skipped"),
            (self.invalid, "invalid"),
            (self.refused, "refused"),
        ];
        let rare = rare.iter().copied().chain(skipped);
        let counts = usual.into_iter().chain(rare.filter(|(rows, _)| *rows > 0));
        let counts: Vec<_> = counts
            .map(|(rows, what)| format!("{rows} {what}"))
            .collect();
        counts.join(", ")
    }
}
