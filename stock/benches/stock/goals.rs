//! The goals: ratios of figures from the same run.

use serde::Serialize;

use super::contender::Contender;
use super::orders::Scene;
use super::sheet::median;
use super::turn::Measured;
use stock::settings::RepositoryKind;

/// A goal for a figure of a contender, or for its ratio to a figure of another one.
pub(super) struct Goal {
    pub(super) scene: Scene,
    what: &'static str,
    pub(super) of: Contender,
    pub(super) to: Option<Contender>,
    figure: fn(&Measured) -> f64,
    bound: Bound,
}

/// The limit of a goal.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(super) enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

impl Bound {
    fn is_reached(self, figure: f64) -> bool {
        match self {
            Self::AtLeast(bound) => figure >= bound,
            Self::AtMost(bound) => figure <= bound,
        }
    }
}

/// The result of a goal.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Verdict {
    /// The scene.
    pub(crate) scene: String,
    /// The goal.
    pub(crate) goal: String,
    /// The median of the rounds.
    pub(crate) found: f64,
    /// The smallest and the largest value of the rounds.
    pub(crate) range: (f64, f64),
    /// The medians of both contenders, if the goal is a ratio.
    pub(crate) between: Option<(f64, f64)>,
    /// Whether the median reaches the goal.
    pub(crate) reached: bool,
}

const ROW_LOCK: Option<Contender> = Some(Contender::Repository(RepositoryKind::RowLock));
const REDLOCK: Contender = Contender::Repository(RepositoryKind::Redlock);
const RESIDENT: Contender = Contender::Repository(RepositoryKind::Resident);
const CONDITIONAL: Option<Contender> = Some(Contender::Conditional);
const UNIT_ROWS: Option<Contender> = Some(Contender::UnitRows);

const IN_DATABASE: &str = "resident is in the database after ≤ 30 s";

fn goal(
    scene: Scene,
    what: &'static str,
    of: Contender,
    to: Option<Contender>,
    figure: fn(&Measured) -> f64,
    bound: Bound,
) -> Goal {
    Goal {
        scene,
        what,
        of,
        to,
        figure,
        bound,
    }
}

/// Every goal.
pub(super) fn goals() -> Vec<Goal> {
    let rate = |scene, what, to, least| {
        goal(
            scene,
            what,
            REDLOCK,
            to,
            |one| one.rate,
            Bound::AtLeast(least),
        )
    };
    let p99 =
        |scene, what, to, most| goal(scene, what, REDLOCK, to, |one| one.p99, Bound::AtMost(most));
    let share = |scene| {
        let what = "each instance ≥ 1/2 of an even share";
        goal(
            scene,
            what,
            REDLOCK,
            None,
            |one| one.least_share,
            Bound::AtLeast(0.5),
        )
    };
    let burst = |scene| {
        let at_least = Bound::AtLeast(2.0);
        goal(
            scene,
            "resident ≥ 2 × redlock",
            RESIDENT,
            Some(REDLOCK),
            |one| one.rate,
            at_least,
        )
    };
    let drained = |scene| {
        goal(
            scene,
            IN_DATABASE,
            RESIDENT,
            None,
            |one| one.drained,
            Bound::AtMost(30.0),
        )
    };
    vec![
        rate(Scene::HOT, "redlock ≥ 15 × row-lock", ROW_LOCK, 15.0),
        rate(
            Scene::HOT,
            "redlock ≥ 12 × conditional-update",
            CONDITIONAL,
            12.0,
        ),
        rate(Scene::HOT, "redlock ≥ 5 × unit-rows", UNIT_ROWS, 5.0),
        p99(
            Scene::HOT,
            "p99 of redlock ≤ 1/8 of row-lock's",
            ROW_LOCK,
            0.125,
        ),
        p99(
            Scene::HOT,
            "p99 of redlock ≤ 1/8 of conditional-update's",
            CONDITIONAL,
            0.125,
        ),
        rate(Scene::HOT_CROWD, "redlock ≥ 30 × row-lock", ROW_LOCK, 30.0),
        rate(Scene::MANY, "redlock ≥ 4 × row-lock", ROW_LOCK, 4.0),
        rate(Scene::HOT_TWO, "redlock ≥ 6 × row-lock", ROW_LOCK, 6.0),
        share(Scene::HOT_TWO),
        rate(Scene::HOT_FOUR, "redlock ≥ 6 × row-lock", ROW_LOCK, 6.0),
        share(Scene::HOT_FOUR),
        rate(Scene::BASKETS, "redlock ≥ 10 × row-lock", ROW_LOCK, 10.0),
        rate(Scene::BASKETS_HTTP, "redlock ≥ 8 × row-lock", ROW_LOCK, 8.0),
        rate(Scene::BASKETS_TWO, "redlock ≥ 6 × row-lock", ROW_LOCK, 6.0),
        rate(Scene::BASKETS_FOUR, "redlock ≥ 6 × row-lock", ROW_LOCK, 6.0),
        p99(Scene::ARRIVALS, "p99 of redlock ≤ 10 ms", None, 10.0),
        rate(Scene::ALONE, "redlock ≥ 0.6 × row-lock", ROW_LOCK, 0.6),
        burst(Scene::BURST),
        drained(Scene::BURST),
        burst(Scene::BURST_BEHIND),
        drained(Scene::BURST_BEHIND),
    ]
}

impl Goal {
    /// Compares the rounds with the goal. `None` without any rounds.
    pub(super) fn verdict(&self, of: &[Measured], to: Option<&[Measured]>) -> Option<Verdict> {
        let figures = |rounds: &[Measured]| rounds.iter().map(self.figure).collect::<Vec<_>>();
        let of = figures(of);
        let (ratios, between) = match to.map(figures) {
            Some(to) => {
                let ratios = of.iter().zip(&to).map(|(of, to)| of / to).collect();
                (ratios, Some((median(of), median(to))))
            }
            None => (of, None),
        };
        let (least, most) = (
            ratios.iter().copied().reduce(f64::min)?,
            ratios.iter().copied().reduce(f64::max)?,
        );
        let found = median(ratios);
        let (scene, reached) = (self.scene.to_string(), self.bound.is_reached(found));
        Some(Verdict {
            scene,
            goal: self.what.into(),
            found,
            range: (least, most),
            between,
            reached,
        })
    }
}
