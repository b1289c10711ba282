//! Detects nodes that are really the same server or cluster, when there is no run id to reveal it.

use std::sync::Arc;
use std::time::Duration;

use crate::error::{Cause, NodeError, NodeFailure};
use crate::node::{KeyState, Reply, Request};
use crate::protocol::limits::Access;
use crate::protocol::resource::Claim;
use crate::round::WaitUntil;
use crate::shared::Shared;

/// Sets `keys` to a different value on each of the `suspects`, for `ttl`. Returns the nodes that
/// then show another suspect's value.
pub(super) async fn find_duplicate_nodes(
    shared: &Shared,
    keys: &Arc<[String]>,
    ttl: Duration,
    suspects: &[usize],
) -> Vec<(usize, NodeFailure)> {
    let nodes = &shared.nodes;
    let claim = |node: &usize| (*node, shared.new_claim(keys, Access::Exclusive, None));
    let claims: Vec<_> = suspects.iter().map(claim).collect();
    let ask = async |request: &(dyn Fn(&Arc<Claim>) -> Request + Sync)| {
        let claim_of = |node| claims.iter().find(|(suspect, _)| *suspect == node);
        let round = nodes.start_round(|node| Some(request(&claim_of(node)?.1)));
        let limit = nodes.limits.node_timeout;
        let waiting = nodes.wait(&round, WaitUntil::Complete, limit, Duration::ZERO);
        waiting.await.responses
    };
    ask(&|claim| Request::mark(claim, ttl)).await;
    let states = ask(&|claim| Request::Inspect {
        keys: Arc::clone(claim.keys()),
    })
    .await;
    ask(&|claim| Request::Release {
        claim: Arc::clone(claim),
        notify: false,
        keep: Duration::ZERO,
        ttl,
    })
    .await;
    let names: Vec<_> = nodes.names().collect();
    let duplicate = |&node: &usize| {
        let Some(Ok(Reply::Keys(states))) = &states[node] else {
            return None;
        };
        let KeyState::Held { value, .. } = states.first()? else {
            return None;
        };
        let has_set_it = |(other, claim): &&(usize, Arc<Claim>)| {
            *other != node && claim.value().as_bytes() == value
        };
        let other = names[claims.iter().find(has_set_it)?.0].to_owned();
        let advice = "list each server once, and the servers of a cluster in one URL";
        let error = NodeError::new(Cause::SameServer { other }, advice);
        Some((node, NodeFailure::new(names[node], &error)))
    };
    suspects.iter().filter_map(duplicate).collect()
}
