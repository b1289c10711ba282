//! Keeps the releases for keys that a node may still set.
//!
//! A server that wakes from a hang runs what it had received, even if the client has closed that
//! connection since. The ttl of those keys only starts then, so their releases must outlast an
//! outage of any length, while the [inbox](super::inbox) drops each release after its ttl.

use std::collections::BTreeMap;

use super::PendingRequest;
use crate::failpoint::planted;
use crate::node::Request;

/// The maximum number of claims. The oldest are kept, because a server runs those first.
const MAX_UNANSWERED_CLAIMS: usize = 16 * 1024;

/// The claims whose acquire or heal got no response, from the last connection or from a cluster's
/// shard. They do not count as undelivered, so neither `close` nor the end of the worker waits for
/// them.
#[derive(Default)]
pub(super) struct UnansweredClaims {
    /// The value of each claim, and its release once the caller has sent one.
    releases: BTreeMap<String, Option<Request>>,
}

impl UnansweredClaims {
    /// Notes the claims of those `requests` that can set a key.
    pub(super) fn add(&mut self, requests: &[PendingRequest]) {
        for pending in requests {
            if let Request::Acquire { claim, .. } | Request::Heal { claim, .. } = &pending.request
                && self.releases.len() < MAX_UNANSWERED_CLAIMS
            {
                self.releases.entry(claim.value().to_owned()).or_default();
            }
        }
    }

    /// Keeps a copy of `release`, if it ends one of the claims.
    pub(super) fn note_release(&mut self, release: &PendingRequest) {
        // An undo does not end its claim, which may have won on the other nodes.
        if !release.is_undo()
            && !planted("unanswered-releases-expire")
            && let Some(claim) = release.request.claim()
            && let Some(kept) = self.releases.get_mut(claim.value())
        {
            *kept = Some(release.request.clone());
        }
    }

    /// Forgets all claims, and returns their releases.
    pub(super) fn take_releases(&mut self) -> impl Iterator<Item = Request> + use<> {
        std::mem::take(&mut self.releases).into_values().flatten()
    }

    /// Takes back the kept releases among `requests`, which a shard has left unanswered. The worker
    /// sends all kept releases when any shard recovers, so some may go to a shard that still hangs.
    pub(super) fn take_back_releases(&mut self, requests: &mut Vec<PendingRequest>) {
        for release in requests.extract_if(.., |pending| pending.is_kept()) {
            if let Some(claim) = release.request.claim()
                && self.releases.len() < MAX_UNANSWERED_CLAIMS
            {
                let value = claim.value().to_owned();
                self.releases.insert(value, Some(release.request));
            }
        }
    }
}
