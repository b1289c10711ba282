//! The course of the demo: the unprotected sale, and then the protected one.

use std::convert::Infallible;
use std::io::IsTerminal as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::arguments::Demo;
use super::article::{Article, catalogue};
use super::buyer::LIMIT;
use super::crashes::Crashes;
use super::instances::{INSTANCES, Instances, State};
use super::nodes::Nodes;
use super::report::{ArticleResult, PROTECTED, Report, UNPROTECTED, per_second};
use super::sale::Sale;
use super::screen::Screen;
use super::tally::Figures;
use super::unprotected;
use crate::service::Service;
use crate::settings::RepositoryKind;

/// How long the protected sale lasts if there is no terminal for Ctrl-C, in seconds.
const UNATTENDED: u64 = 10;

/// How long the unprotected sale lasts at most.
const UNPROTECTED_AT_MOST: Duration = Duration::from_secs(15);

/// How often the figures are updated.
const TICK: Duration = Duration::from_millis(400);

const STOPPED: &str = "the demo was stopped before the protected sale started";

/// What both sales share.
pub(super) struct Stage<'a> {
    pub(super) demo: &'a Demo,
    /// The service of the control room.
    pub(super) service: &'a Service,
    pub(super) instances: Arc<Instances>,
    pub(super) screen: &'a Screen,
    /// The beginning of every SKU.
    pub(super) prefix: &'a str,
    /// Cancelled by Ctrl-C.
    pub(super) stop: &'a CancellationToken,
}

impl Stage<'_> {
    /// Runs both sales.
    pub(super) async fn play(&self) -> anyhow::Result<Report> {
        let instance = self.service.inventory().instance();
        let nodes = (instance.kind() == RepositoryKind::Redlock)
            .then(|| Nodes::new(self.service, instance.locks(), self.screen));
        if let Some(nodes) = &nodes {
            nodes.check().await?;
        }
        let mut skus = catalogue(self.prefix);
        let article = self.create(&mut skus).await?;
        let announced = self.stop.run_until_cancelled(self.announce(&article)).await;
        announced.context(STOPPED)?;

        let unprotected = self.sell_unprotected(article).await?;
        self.screen.say(&unprotected.summary());
        if let Some(nodes) = &nodes {
            let ready = self.stop.run_until_cancelled(nodes.ready()).await;
            ready.context(STOPPED)??;
        }
        anyhow::ensure!(!self.stop.is_cancelled(), STOPPED);
        self.sell_protected(skus, unprotected, nodes.as_ref()).await
    }

    /// Says what is about to happen, in the control room and on the terminal. Gives visitors time
    /// to open the page.
    async fn announce(&self, first: &Article) {
        let text = format!(
            "Two flash sales are about to start, with {} buyers at a time. The first is \
             unprotected, to show how a shop oversells. The second is protected, and must not \
             oversell even when instances are killed.",
            self.demo.buyers
        );
        let sales = [figures(UNPROTECTED, first)];
        let state = json!({ "text": text, "is_over": false, "sales": sales });
        self.service.show(state).await;
        self.screen.say(&text);
        let url = self.service.url();
        self.screen.announce(url, self.demo.open).await;
    }

    async fn create(&self, skus: &mut impl Iterator<Item = String>) -> anyhow::Result<Article> {
        let sku = skus.next().context("the catalogue is empty")?;
        Ok(Article::create(self.service.inventory(), &sku, self.demo.stock).await?)
    }

    async fn sell_unprotected(&self, article: Article) -> anyhow::Result<ArticleResult> {
        let text = format!(
            "First unprotected: {INSTANCES} instances read the stock, sell, and overwrite each other's changes."
        );
        self.screen.say(&text);
        let inventory = self.service.inventory();
        let began = Instant::now();
        let end = self.stop.child_token();
        let show = async {
            loop {
                let figures = figures(UNPROTECTED, &article);
                self.screen.show(&figures.to_string());
                let state = json!({ "text": text, "is_over": false, "sales": [figures] });
                self.service.show(state).await;
                sleep(TICK).await;
            }
        };
        let store = inventory.instance().store();
        tokio::select! {
            sold = unprotected::sell(store, &article, self.demo.buyers, &end) => sold?,
            never = end_after(Some(UNPROTECTED_AT_MOST), &end) => match never {},
            () = show => {}
        }
        Ok(ArticleResult::of(UNPROTECTED, &article, began.elapsed(), inventory).await)
    }

    async fn sell_protected(
        &self,
        mut skus: impl Iterator<Item = String>,
        unprotected: ArticleResult,
        nodes: Option<&Nodes<'_>>,
    ) -> anyhow::Result<Report> {
        let sale = Sale {
            inventory: self.service.inventory().clone(),
            instances: self.instances.clone(),
            requests: self.service.requests().clone(),
            buyers: self.demo.buyers,
            article: Mutex::new(Arc::new(self.create(&mut skus).await?)),
            end: self.stop.child_token(),
        };
        let unattended = (!std::io::stdin().is_terminal()).then_some(UNATTENDED);
        let seconds = self.demo.seconds.or(unattended);
        for sentence in self.explanation().split_inclusive(". ") {
            self.screen.say(sentence.trim_end());
        }
        self.screen.say(&match seconds {
            Some(seconds) => format!("The sale ends after {seconds} s."),
            None => "Ctrl-C ends the sale.".to_owned(),
        });
        let crashes = Crashes::new(&self.instances, &sale, self.screen);
        let protected = tokio::select! {
            results = sale.run(skus, self.screen) => results,
            never = end_after(seconds.map(Duration::from_secs), &sale.end) => match never {},
            never = self.show(&sale, &unprotected.figures) => match never {},
            never = crashes.kill_writers() => match never {},
            never = crashes.obey(self.service.instance_commands()) => match never {},
            never = fail(nodes) => match never {},
        };
        Ok(Report {
            unprotected,
            protected,
            killed_instances: crashes.count(),
            node_failures: nodes.map_or(0, Nodes::failures),
        })
    }

    /// Says what each part of the protected sale does.
    fn explanation(&self) -> String {
        let instance = self.service.inventory().instance();
        let nodes = instance.locks().redlock.votes().nodes();
        let speed = match instance.kind() {
            RepositoryKind::Redlock => format!(
                "A lock on {nodes} nodes elects one writer, which commits the orders of all {INSTANCES} instances together."
            ),
            RepositoryKind::RowLock => {
                format!("{INSTANCES} instances take turns under row locks.")
            }
            RepositoryKind::Resident => {
                "Orders with a limit go to the database, even with resident records.".to_owned()
            }
        };
        format!(
            "Now protected: each transaction checks the stock and the limit of {LIMIT} per \
             customer. {speed}"
        )
    }

    /// Shows the figures and the writer, on the terminal and in the control room.
    async fn show(&self, sale: &Sale, unprotected: &Figures) -> Infallible {
        let text = self.explanation();
        let mut writer = None;
        let mut rate = 0;
        loop {
            let article = sale.article();
            let figures = figures(PROTECTED, &article);
            if sale.is_selling() {
                rate = per_second(figures.orders, article.age());
            }
            let states = sale.states();
            let elected = states.iter().position(|it| *it == State::Writer);
            if let Some(index) = elected.filter(|_| elected != writer) {
                self.screen
                    .say(&format!("instance-{} is the writer", index + 1));
            }
            writer = elected;
            self.screen
                .show(&format!("{figures}, {rate} orders a second"));
            let state = json!({
                "text": text,
                "is_over": false,
                "sales": [unprotected, figures],
                "orders_per_second": rate,
                "instances": states,
            });
            self.service.show(state).await;
            sleep(TICK).await;
        }
    }
}

fn figures(title: &'static str, article: &Article) -> Figures {
    Figures::new(title, &article.sku, article.units, &article.tally())
}

/// Makes lock nodes fail during the sale, if there are any.
async fn fail(nodes: Option<&Nodes<'_>>) -> Infallible {
    match nodes {
        Some(nodes) => tokio::select! {
            never = nodes.fail() => never,
            never = nodes.tell() => never,
        },
        None => std::future::pending().await,
    }
}

/// Ends a sale after this time, if there is one.
async fn end_after(time: Option<Duration>, end: &CancellationToken) -> Infallible {
    if let Some(time) = time {
        sleep(time).await;
        end.cancel();
    }
    std::future::pending().await
}
