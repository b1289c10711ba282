//! Runs the demo from start to finish: first the unprotected sale, and then the protected one.

use std::io::IsTerminal as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use redlock::internals::Mutex;
use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::Demo;
use super::buyer::MAX_UNITS_PER_CUSTOMER;
use super::crashes::Crashes;
use super::instances::{INSTANCE_COUNT, Instances, State};
use super::item::{Item, sku_sequence};
use super::nodes::Nodes;
use super::report::{ItemResult, PROTECTED_TITLE, Report, UNPROTECTED_TITLE, per_second};
use super::sale::Sale;
use super::screen::Screen;
use super::tally::Figures;
use super::unprotected;
use crate::cli::on_heap;
use crate::domain::plural::count_of;
use crate::service::Service;
use crate::settings::RepositoryKind;

/// How long the protected sale lasts if there is no terminal on which to press Ctrl-C.
const UNATTENDED_SALE_SECONDS: u64 = 10;

const MAX_UNPROTECTED_DURATION: Duration = Duration::from_secs(15);

/// How often the figures are updated.
const FIGURES_REFRESH_INTERVAL: Duration = Duration::from_millis(400);

const STOPPED_EARLY_MESSAGE: &str = "the demo was stopped before the protected sale started";

/// The state that both sales share.
pub(super) struct Scenario<'a> {
    pub(super) demo: &'a Demo,
    /// The service of the control room.
    pub(super) service: &'a Service,
    pub(super) instances: Arc<Instances>,
    pub(super) screen: &'a Screen,
    /// The prefix of every SKU.
    pub(super) prefix: &'a str,
    /// Cancelled by Ctrl-C.
    pub(super) stop: &'a CancellationToken,
}

impl Scenario<'_> {
    /// Runs both sales.
    pub(super) async fn run(&self) -> anyhow::Result<Report> {
        let instance = self.service.inventory().instance();
        let nodes = (instance.kind() == RepositoryKind::Redlock)
            .then(|| Nodes::new(self.service, instance.locks(), self.screen));
        if let Some(nodes) = &nodes {
            nodes.ensure_quorum_will_vote().await?;
        }
        let mut skus = sku_sequence(self.prefix);
        let item = self.create_item(&mut skus).await?;
        let announced = self.stop.run_until_cancelled(self.announce(&item)).await;
        announced.context(STOPPED_EARLY_MESSAGE)?;

        let unprotected = self.sell_unprotected(item).await?;
        self.screen.print_event(&unprotected.unprotected_summary());
        if let Some(nodes) = &nodes {
            let ready = self
                .stop
                .run_until_cancelled(nodes.wait_for_starting_nodes())
                .await;
            ready.context(STOPPED_EARLY_MESSAGE)?;
        }
        anyhow::ensure!(!self.stop.is_cancelled(), STOPPED_EARLY_MESSAGE);
        on_heap(|| self.sell_protected(skus, unprotected, nodes.as_ref())).await
    }

    /// Says what is about to happen, in the control room and on the terminal. Gives visitors time
    /// to open the page.
    async fn announce(&self, first: &Item) {
        let text = format!(
            "Two flash sales are about to start, with {} at a time. The first is \
             unprotected, to show how a shop oversells. The second is protected, and must not \
             oversell even when instances are killed.",
            count_of(self.demo.buyers, "buyer")
        );
        let sales = [current_figures(UNPROTECTED_TITLE, first)];
        let state = json!({ "text": text, "is_over": false, "sales": sales });
        self.service.show(state).await;
        self.screen.print_event(&text);
        let url = self.service.url();
        self.screen.announce_control_room(url, self.demo.open).await;
    }

    async fn create_item(&self, skus: &mut impl Iterator<Item = String>) -> anyhow::Result<Item> {
        let sku = skus.next().context("the catalogue is empty")?;
        Ok(Item::create(self.service.inventory(), &sku, self.demo.stock).await?)
    }

    async fn sell_unprotected(&self, item: Item) -> anyhow::Result<ItemResult> {
        let text = format!(
            "First unprotected: {INSTANCE_COUNT} instances read the stock, sell, and overwrite \
             each other's changes."
        );
        self.screen.print_event(&text);
        let inventory = self.service.inventory();
        let started = Instant::now();
        let end = self.stop.child_token();
        let show = async {
            loop {
                let figures = current_figures(UNPROTECTED_TITLE, &item);
                self.screen.set_status_line(&figures.to_string());
                let state = json!({ "text": text, "is_over": false, "sales": [figures] });
                self.service.show(state).await;
                sleep(FIGURES_REFRESH_INTERVAL).await;
            }
        };
        let store = inventory.instance().store();
        tokio::select! {
            sold = unprotected::sell(store, &item, self.demo.buyers, &end) => sold?,
            never = end_after(Some(MAX_UNPROTECTED_DURATION), &end) => match never {},
            () = show => {}
        }
        Ok(ItemResult::read(UNPROTECTED_TITLE, &item, started.elapsed(), inventory).await)
    }

    async fn sell_protected(
        &self,
        mut skus: impl Iterator<Item = String>,
        unprotected: ItemResult,
        nodes: Option<&Nodes<'_>>,
    ) -> anyhow::Result<Report> {
        let sale = Sale {
            inventory: self.service.inventory().clone(),
            instances: self.instances.clone(),
            requests: self.service.requests().clone(),
            buyers: self.demo.buyers,
            item: Mutex::new(Arc::new(self.create_item(&mut skus).await?)),
            end: self.stop.child_token(),
        };
        let unattended = (!std::io::stdin().is_terminal()).then_some(UNATTENDED_SALE_SECONDS);
        let duration = self.demo.seconds.or(unattended.map(Duration::from_secs));
        for sentence in self.protected_sale_explanation().split_inclusive(". ") {
            self.screen.print_event(sentence.trim_end());
        }
        self.screen.print_event(&match duration {
            Some(duration) => format!("The sale ends after {} s.", duration.as_secs()),
            None => "Ctrl-C ends the sale.".to_owned(),
        });
        let crashes = Crashes::new(&self.instances, &sale, self.screen);
        let protected = tokio::select! {
            results = sale.run(skus, self.screen) => results,
            never = end_after(duration, &sale.end) => match never {},
            never = self.show_progress(&sale, &unprotected.figures) => match never {},
            never = crashes.keep_crashing_the_writer() => match never {},
            never = crashes.handle_visitor_commands(self.service.subscribe_to_demo_commands()) => match never {},
            never = fail_nodes(nodes) => match never {},
        };
        Ok(Report {
            unprotected,
            protected,
            killed_instances: crashes.count(),
            node_failures: nodes.map_or(0, Nodes::failures),
        })
    }

    /// Returns the text that explains how the protected sale works.
    fn protected_sale_explanation(&self) -> String {
        let instance = self.service.inventory().instance();
        let nodes = instance.locks().redlock.votes().nodes();
        let strategy = match instance.kind() {
            RepositoryKind::Redlock => format!(
                "A lock on {} elects one writer, which commits the orders of all \
                 {INSTANCE_COUNT} instances together.",
                count_of(nodes as u64, "node")
            ),
            RepositoryKind::RowLock => {
                format!("{INSTANCE_COUNT} instances take turns under row locks.")
            }
            RepositoryKind::Resident => {
                "Orders with a limit go to the database, even with resident records.".to_owned()
            }
        };
        format!(
            "Now protected: each transaction checks the stock and the limit of \
             {MAX_UNITS_PER_CUSTOMER} per customer. {strategy}"
        )
    }

    /// Shows the figures and the writer, on the terminal and in the control room.
    async fn show_progress(&self, sale: &Sale, unprotected: &Figures) -> ! {
        let text = self.protected_sale_explanation();
        let mut writer = None;
        let mut rate = 0;
        loop {
            let item = sale.item();
            let figures = current_figures(PROTECTED_TITLE, &item);
            if sale.is_selling() {
                rate = per_second(figures.orders, item.age());
            }
            let states = sale.instance_states();
            let elected = states.iter().position(|state| *state == State::Writer);
            if let Some(index) = elected.filter(|_| elected != writer) {
                self.screen
                    .print_event(&format!("instance-{} is the writer", index + 1));
            }
            writer = elected;
            self.screen
                .set_status_line(&format!("{figures}, {rate} orders a second"));
            let state = json!({
                "text": text,
                "is_over": false,
                "sales": [unprotected, figures],
                "orders_per_second": rate,
                "instances": states,
            });
            self.service.show(state).await;
            sleep(FIGURES_REFRESH_INTERVAL).await;
        }
    }
}

fn current_figures(title: &'static str, item: &Item) -> Figures {
    Figures::new(title, &item.sku, item.units, &item.tally())
}

/// Makes lock nodes fail during the sale, if there are any.
async fn fail_nodes(nodes: Option<&Nodes<'_>>) -> ! {
    match nodes {
        Some(nodes) => tokio::select! {
            never = nodes.inject_failures() => never,
            never = nodes.report_node_state_changes() => never,
        },
        None => std::future::pending().await,
    }
}

/// Cancels `end` after `time`, or never if `time` is `None`.
async fn end_after(time: Option<Duration>, end: &CancellationToken) -> ! {
    if let Some(time) = time {
        sleep(time).await;
        end.cancel();
    }
    std::future::pending().await
}
