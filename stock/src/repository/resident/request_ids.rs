//! The request ids that Redis knows: those of orders, and those that other requests have claimed.
//!
//! `take.lua` places no order under a known id. A request that runs in the database claims its id
//! first. So if two requests have the same id, Redis decides which one comes first.

use redis::{FromRedisValue, ToRedisArgs};

use super::redis::{ORDERS_STREAM_KEY, REQUEST_IDS_KEY, ResidentRedis};
use crate::domain::request::RequestId;
use crate::repository::error::RepositoryError;

/// The score of an id that Redis does not know.
const UNKNOWN_ID_SCORE: u64 = 0;

/// What uses a request id now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestIdUsage {
    /// An order in the stream.
    Waiting,
    /// A request that may be running in the database.
    Claimed,
    /// No request is using the id now. Only the log knows whether an earlier request was applied.
    Idle { score: u64 },
}

/// A claim on a request id, which keeps orders from using it. It expires after a minute.
#[derive(Debug, Clone, Copy)]
pub(super) struct IdClaim {
    score_before: u64,
    score: u64,
}

impl ResidentRedis {
    /// What uses this id now.
    pub(super) async fn read_id_usage(
        &self,
        id: &RequestId,
    ) -> Result<RequestIdUsage, RepositoryError> {
        let (word, score): (String, u64) = self.eval_ids_script(("look", id.as_str())).await?;
        Ok(match word.as_str() {
            "waiting" => RequestIdUsage::Waiting,
            "claimed" => RequestIdUsage::Claimed,
            _ => RequestIdUsage::Idle { score },
        })
    }

    /// Claims an id. `None` if an order in the stream has it. Several requests can claim the same
    /// id at once, because the database's log lets only one of them apply.
    pub(super) async fn claim_id_unless_in_stream(
        &self,
        id: &RequestId,
    ) -> Result<Option<IdClaim>, RepositoryError> {
        let scores: Option<(u64, u64)> = self.eval_ids_script(("claim", id.as_str())).await?;
        Ok(scores.map(|(score_before, score)| IdClaim {
            score_before,
            score,
        }))
    }

    /// Takes back the claim of a request that was not applied.
    pub(super) async fn unclaim_id(
        &self,
        id: &RequestId,
        claim: IdClaim,
    ) -> Result<(), RepositoryError> {
        self.eval_ids_script(("replace", id.as_str(), claim.score, claim.score_before))
            .await
    }

    /// Frees an idle id for an order, unless another request has used it since it had this score.
    pub(super) async fn free_id_if_unchanged(
        &self,
        id: &RequestId,
        score: u64,
    ) -> Result<(), RepositoryError> {
        self.eval_ids_script(("replace", id.as_str(), score, UNKNOWN_ID_SCORE))
            .await
    }

    /// Deletes old ids to free memory. The ids of applied requests remain in the log.
    pub(super) async fn prune_old_ids(&self) -> Result<(), RepositoryError> {
        self.eval_ids_script("shed").await
    }

    async fn eval_ids_script<T: FromRedisValue>(
        &self,
        arguments: impl ToRedisArgs,
    ) -> Result<T, RepositoryError> {
        self.eval(
            include_str!("request_ids.lua"),
            (ORDERS_STREAM_KEY, REQUEST_IDS_KEY),
            arguments,
        )
        .await
    }
}
