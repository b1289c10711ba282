//! A worker's shared lease on the name of its group, and the list of all such leases.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;

use super::settings::Settings;
use crate::error::LockError;
use crate::lock::Guard;
use crate::manager::inspect::Inspection;
use crate::node::Request;
use crate::protocol::distribution::group::{Label, Members, group_name};
use crate::protocol::limits::CONNECT_GRACE_PERIOD;
use crate::protocol::resource::Resource;
use crate::round::WaitUntil;

pub(super) struct Membership<'a> {
    settings: &'a Settings,
    group: String,
    keys: Arc<[String]>,
    label: Label,
    guard: Option<Guard>,
}

impl<'a> Membership<'a> {
    pub(super) fn new(settings: &'a Settings) -> Result<Self, LockError> {
        let shared = &settings.redlock.shared;
        let group = group_name(settings.names.names());
        let random = shared.nodes.rng.with_generator(|rng| rng.random());
        Ok(Self {
            settings,
            keys: Resource::from(&group).validated_lock_keys(&shared.prefix)?,
            group,
            label: Label { place: 0, random },
            guard: None,
        })
    }

    pub(super) fn label(&self) -> Label {
        self.label
    }

    pub(super) fn is_valid(&self) -> bool {
        self.guard.as_ref().is_some_and(|guard| guard.is_valid())
    }

    /// Joins the group behind all other members, or else in the worker's old place.
    pub(super) async fn join(&mut self, keeps_place: bool) -> Result<(), LockError> {
        // Release a lost lease first, because the nodes may still list it.
        drop(self.guard.take_if(|guard| !guard.is_valid()));
        if !keeps_place {
            let members = self.members(CONNECT_GRACE_PERIOD).await?;
            // The time of day also puts it behind older members that are not listed right now.
            let time = self.settings.redlock.shared.nodes.clock.unix_micros();
            self.label.place = members.next_place().max(time);
        }
        let request = self.settings.redlock.try_lock_shared(&self.group);
        let request = request
            .owner(self.label.to_string())
            .ttl(self.settings.pace.ttl)
            .max_hold(Duration::MAX);
        // The worker renews this lease itself, so that it drops out of the group if it is stuck.
        self.guard = Some(request.renew(false).await?);
        Ok(())
    }

    /// Renews the lease if that is due. After a failure, it is still due at the next call.
    pub(super) async fn renew(&self) {
        let pace = self.settings.pace;
        if let Some(guard) = &self.guard
            && guard.validity() < pace.renewal_margin()
        {
            let _ = guard.extend(pace.ttl).await;
        }
    }

    pub(super) async fn leave(self) {
        if let Some(guard) = self.guard {
            let _ = guard.release().await;
        }
    }

    /// Reads the members, and waits up to `connecting` longer while connections come up.
    pub(super) async fn members(&self, connecting: Duration) -> Result<Members, LockError> {
        let nodes = &self.settings.redlock.shared.nodes;
        let keys = || Arc::clone(&self.keys);
        let round = nodes.start_round(|_| Some(Request::Inspect { keys: keys() }));
        let limit = nodes.limits.node_timeout;
        // Wait for all nodes, because the first quorum to respond may not list every member.
        let snapshot = nodes
            .wait_and_snapshot(&round, WaitUntil::Complete, limit, connecting)
            .await;
        let is_lasting = snapshot.is_lasting_failure();
        let inspection = Inspection::from_snapshot(snapshot, nodes);
        if !inspection.has_quorum() {
            let (names, failures) = (self.settings.names.label(), inspection.failures());
            return Err(LockError::unavailable(&names, failures, is_lasting));
        }
        let states = inspection.nodes.iter().map(|node| &node.state);
        let leases = states.flat_map(|state| state.reader_leases());
        Ok(Members::count(leases, nodes.len(), nodes.clock.now()))
    }
}
