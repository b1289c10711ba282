//! Runs the checker over a model.

use std::fmt::Debug;
use std::hash::Hash;

use stateright::{Checker, Expectation, HasDiscoveries, Model};

/// Checks every state, and that each `sometimes` property occurs, except for the `impossible` ones.
/// Returns the number of states.
pub(crate) fn exhaust<M>(model: &M, impossible: &[&str]) -> usize
where
    M: Model + Clone + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq,
{
    let checker = model.clone().checker().threads(2).spawn_bfs().join();
    println!(
        "{} unique states, {} steps deep",
        checker.unique_state_count(),
        checker.max_depth()
    );
    for property in model.properties() {
        let found = checker.discovery(property.name);
        match property.expectation {
            Expectation::Sometimes if impossible.contains(&property.name) => {}
            Expectation::Sometimes => assert!(found.is_some(), "never: {}", property.name),
            _ => checker.assert_no_discovery(property.name),
        }
    }
    assert!(checker.is_done(), "the search ended early");
    checker.unique_state_count()
}

/// Expects that `property` does not hold, and prints a shortest counterexample.
pub(crate) fn refute<M>(model: M, property: &'static str)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq,
{
    let wanted = HasDiscoveries::AnyOf([property].into());
    // With several threads the search is not strictly breadth-first, and the trace may be longer.
    let checker = model.checker().finish_when(wanted).spawn_bfs().join();
    let path = checker.assert_any_discovery(property);
    println!("{} steps:\n{path}", path.clone().into_actions().len());
}
