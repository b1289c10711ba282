//! No container remains, even if its owner is killed.

use super::listed;
use crate::support::owner::{Owner, within_seconds};

#[test]
fn no_test_container_remains_after_its_owner_process_is_killed() {
    assert!(
        testkit::containers_available(),
        "needs an engine with redis:7 and mysql:9"
    );
    let owner = Owner::start("container");
    let ours = format!("name=testkit-{}-", owner.child.id());
    let containers = || listed(&ours, "{{.ID}}");
    assert!(!containers().is_empty());
    owner.kill();
    within_seconds(20, "the container is removed", || containers().is_empty());
}
