//! Sends requests of buyers to an instance. There is no answer if the instance dies first.

mod http;
mod lines;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use self::http::Http;
pub(crate) use self::lines::Lines;
use crate::instance::{Outcome, Question};

/// The client of an instance, with all its successive processes.
#[derive(Clone)]
pub(crate) enum Counter {
    /// A repository in a process of this suite, with requests as lines of text.
    Lines(Arc<Lines>),
    /// `stock serve`, with requests over HTTP.
    Http(Arc<Http>),
}

impl Counter {
    /// Sends a request, and waits this long. An error if no answer comes.
    pub(crate) async fn ask(
        &self,
        question: Question,
        within: Duration,
    ) -> anyhow::Result<Outcome> {
        match self {
            Self::Lines(lines) => lines.ask(question, within).await,
            Self::Http(http) => http.ask(question, within).await,
        }
    }
}
