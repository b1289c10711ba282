//! The instances that take orders: which of them are running, and which one is the writer.

use std::sync::Arc;

use futures_util::future::join_all;
use rand::seq::IteratorRandom as _;
use redlock::internals::Mutex;
use serde::Serialize;

use super::seller::Seller;
use crate::instance::Instance;
use crate::inventory::Inventory;
use crate::settings::Settings;

/// The number of instances that sell.
pub(super) const INSTANCE_COUNT: usize = 3;

/// How an instance handles orders for the item on sale.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    /// The instance holds the lease, and commits the orders of all instances.
    Writer,
    /// The instance forwards its orders to the writer.
    Forwarding,
    /// The instance is running, and commits its own orders if it has any.
    Up,
    Down,
}

/// The instances, each at an index below [`INSTANCE_COUNT`].
#[derive(Debug)]
pub(super) struct Instances {
    settings: Settings,
    /// The instance that hosts the control room, and is never killed. The others use the same
    /// database and lock nodes.
    control_room: Arc<Instance>,
    sellers: Mutex<[Option<Seller>; INSTANCE_COUNT]>,
}

impl Instances {
    /// Starts all instances.
    pub(super) async fn open(
        settings: Settings,
        control_room: Arc<Instance>,
    ) -> anyhow::Result<Self> {
        let instances = Self {
            settings,
            control_room,
            sellers: Mutex::default(),
        };
        for index in 0..INSTANCE_COUNT {
            instances.start(index).await?;
        }
        Ok(instances)
    }

    /// Starts an instance, unless it is already running.
    pub(super) async fn start(&self, index: usize) -> anyhow::Result<()> {
        if !self.is_up(index) {
            let seller = Seller::start(&self.settings, self.control_room.clone()).await?;
            self.sellers.lock()[index].get_or_insert(seller);
        }
        Ok(())
    }

    /// Kills an instance. Returns false if it was down.
    pub(super) fn kill(&self, index: usize) -> bool {
        let seller = self.sellers.lock()[index].take();
        seller.is_some()
    }

    pub(super) fn is_up(&self, index: usize) -> bool {
        self.sellers.lock()[index].is_some()
    }

    /// Runs a request on a random running instance, as a load balancer would. Returns `None` if all
    /// instances are down, or if the chosen one is killed before it responds.
    pub(super) async fn run<F>(&self, request: impl FnOnce(Inventory) -> F) -> Option<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let task = {
            let sellers = self.sellers.lock();
            let seller = sellers.iter().flatten().choose(&mut rand::rng())?;
            seller.runtime().spawn(request(seller.inventory().clone()))
        };
        task.await.ok()
    }

    /// Returns the state of each instance.
    pub(super) fn states(&self) -> [State; INSTANCE_COUNT] {
        self.sellers.lock().each_ref().map(|seller| match seller {
            None => State::Down,
            Some(seller) if seller.is_writer() => State::Writer,
            Some(seller) if seller.is_forwarding() => State::Forwarding,
            Some(_) => State::Up,
        })
    }

    /// Shuts all instances down.
    pub(super) async fn close(&self) {
        let sellers = std::mem::take(&mut *self.sellers.lock());
        join_all(sellers.into_iter().flatten().map(Seller::close)).await;
    }
}
