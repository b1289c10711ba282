//! What buyers put into their orders.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, ensure};
use rand::distr::Distribution as _;
use rand::distr::weighted::WeightedIndex;

/// The sizes of a web shop's orders, each with its share in percent.
const WEB_SIZES: [(usize, u32); 5] = [(1, 50), (2, 25), (3, 12), (4, 8), (6, 5)];

/// The exponent of Zipf's law: the article of rank `n` sells `1 / n^0.9` times as often as the
/// first.
const WEB_SKEW: f64 = 0.9;

/// The largest article number of a history. The bench creates all articles up to the largest one.
const LAST_ARTICLE: usize = 99_999;

/// How the articles of an order are chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Shape {
    /// One line. All articles sell equally well.
    OneArticle,
    /// One to six lines. A few articles sell far better than the rest.
    Web,
    /// The orders of a [`History`], one after another.
    History,
}

/// The orders of a real shop, each as the numbers of its articles.
#[derive(Debug, Clone, Default)]
pub(crate) struct History(Arc<[Vec<usize>]>);

impl History {
    /// Reads a file with one order on each line.
    pub(crate) fn read(path: impl AsRef<Path>) -> anyhow::Result<Self> {
        let mut orders = Vec::new();
        for (index, line) in std::fs::read_to_string(path)?.lines().enumerate() {
            let articles: anyhow::Result<Vec<_>> = line.split_whitespace().map(article).collect();
            let articles =
                articles.map_err(|error| anyhow::anyhow!("line {}: {error}", index + 1))?;
            if !articles.is_empty() {
                orders.push(articles);
            }
        }
        ensure!(!orders.is_empty(), "the file has no order");
        Ok(Self(orders.into()))
    }

    /// The orders, oldest first.
    pub(crate) fn orders(&self) -> &[Vec<usize>] {
        &self.0
    }

    /// How many articles the shop needs.
    pub(crate) fn articles(&self) -> u64 {
        let last = self.0.iter().flatten().max();
        last.map_or(0, |last| *last as u64 + 1)
    }
}

fn article(word: &str) -> anyhow::Result<usize> {
    let number = word.parse().ok().filter(|number| *number <= LAST_ARTICLE);
    number.with_context(|| format!("`{word}` is not an item number from 0 to {LAST_ARTICLE}"))
}

/// The source of orders that all buyers of a measurement share.
pub(crate) enum Baskets {
    OneArticle {
        articles: usize,
    },
    Web {
        sizes: WeightedIndex<u32>,
        articles: WeightedIndex<f64>,
    },
    /// The history begins again after its last order.
    History {
        history: History,
        next: AtomicUsize,
    },
}

impl Baskets {
    pub(crate) fn new(shape: Shape, articles: usize, history: &History) -> anyhow::Result<Self> {
        let sales = |rank: u32| f64::from(rank).powf(-WEB_SKEW);
        Ok(match shape {
            Shape::OneArticle => Self::OneArticle { articles },
            Shape::Web => Self::Web {
                sizes: WeightedIndex::new(WEB_SIZES.map(|(_, share)| share))?,
                articles: WeightedIndex::new((1..).take(articles).map(sales))?,
            },
            Shape::History => Self::History {
                history: history.clone(),
                next: AtomicUsize::new(0),
            },
        })
    }

    /// The articles of the next order, as indexes.
    pub(crate) fn next(&self) -> Vec<usize> {
        match self {
            Self::OneArticle { articles } => vec![rand::random_range(0..*articles)],
            Self::Web { sizes, articles } => {
                let (size, _) = WEB_SIZES[sizes.sample(&mut rand::rng())];
                let mut basket = Vec::with_capacity(size);
                while basket.len() < size {
                    let article = articles.sample(&mut rand::rng());
                    if !basket.contains(&article) {
                        basket.push(article);
                    }
                }
                basket
            }
            Self::History { history, next } => {
                let number = next.fetch_add(1, Ordering::Relaxed);
                history.0[number % history.0.len()].clone()
            }
        }
    }
}
