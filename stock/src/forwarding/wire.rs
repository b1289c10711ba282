//! The messages between instances, as JSON: a list of jobs, and a list with a reply to each.
//!
//! NOTE: different versions exchange these messages during an upgrade, so any change to these types
//! needs a new version in the paths, except for an optional field that its receiver may ignore.

mod request;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub(super) use self::request::WireRequest;
use crate::domain::code::Code;
use crate::domain::hold::ExpiredLine;
use crate::domain::hold::RejectionReason;
use crate::domain::levels::{LevelsError, StockLevels};
use crate::domain::operation::{Id, StockKey};
use crate::domain::record::StockRecord;
use crate::domain::request::Request;
use crate::domain::unit_of_work::rejection::LineShortage;
use crate::domain::unit_of_work::{Answer, Rejection};
use crate::engine::{JobError, JobResult};

/// The prefix of all paths between instances. These paths need no API token.
pub(crate) const INTERNAL_PATH_PREFIX: &str = "/internal/";

/// The path at which an instance proves its identity. The body is a challenge.
pub(crate) const HELLO_PATH: &str = "/internal/v3/hello";

/// The path that accepts a list of jobs.
pub(crate) const JOBS_PATH: &str = "/internal/v3/jobs";

/// The size limit of a message, in bytes. The largest message that a sender makes is about half as
/// large.
pub(crate) const MAX_MESSAGE_BYTES: usize = 4 << 20;

/// A variant and a warehouse.
pub(super) type WireKey = [u64; 2];

/// A forwarded request.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct WireJob {
    /// The value that the forwarding fence must have at the commit.
    pub(super) fence: u64,
    /// The job's transaction must begin within this many milliseconds after the writer receives
    /// the job.
    pub(super) millis: u64,
    pub(super) request: WireRequest,
    /// The sender's round trip to the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) round_trip_micros: Option<u64>,
}

/// The writer's result for one job. Every reply except `Unknown` is final: the writer will not
/// apply the job later.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Done {
        records: Vec<WireRecord>,
        replayed: bool,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        lost: Vec<(WireKey, Option<u64>)>,
    },
    Short {
        key: WireKey,
        shortage: Shortage,
        line: Option<usize>,
        records: Vec<WireRecord>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        further: Vec<WireLineShortage>,
    },
    /// The request for a whole order must lock these rows too.
    NeedsRows(Vec<WireKey>),
    /// The forwarding fence has this value. The sender has to run the request itself.
    OtherFence(u64),
    /// The sender has to run the request itself. This covers errors and rare rejections, so that
    /// they need no wire format.
    Returned,
    /// The response to the writer's COMMIT was lost.
    Unknown,
}

/// The rejections that are common when many buyers compete for one item.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Shortage {
    Stock {
        available: u64,
        quantity: u64,
    },
    Kept {
        available: u64,
        quantity: u64,
        keep: u64,
    },
    NoWarehouse {
        quantity: u64,
        most: u64,
    },
    Limit {
        product: u64,
        limit: u64,
        units: u64,
    },
}

/// A record's id, product id, key, units (available, locked, reserved), and version.
pub(super) type WireRecord = (u64, u64, WireKey, [u64; 3], u64);

/// A short line's index, its record, and the units that it can have.
pub(super) type WireLineShortage = (usize, WireKey, u64);

impl From<JobResult> for Reply {
    fn from(result: JobResult) -> Self {
        match result {
            Ok(answer) => Self::Done {
                lost: answer
                    .expired
                    .iter()
                    .map(|line| (encode_key(line.key), line.quantity))
                    .collect(),
                records: answer.records.iter().map(encode_record).collect(),
                replayed: answer.replayed,
            },
            Err(JobError::Rejected {
                rejection: Rejection::NotAllowed { key, reason },
                line,
                further_shortages,
                records,
            }) => Shortage::of(&reason).map_or(Self::Returned, |shortage| Self::Short {
                key: encode_key(key),
                shortage,
                line,
                records: records.iter().map(encode_record).collect(),
                further: further_shortages.iter().map(encode_line_shortage).collect(),
            }),
            Err(JobError::NeedsRows { keys, .. }) => {
                Self::NeedsRows(keys.into_iter().map(encode_key).collect())
            }
            Err(JobError::OtherFence(value)) => Self::OtherFence(value),
            Err(JobError::Error(error)) if error.code() == Code::OutcomeUnknown => Self::Unknown,
            Err(_) => Self::Returned,
        }
    }
}

impl Reply {
    /// Converts the reply into the result of `request`. Returns `None` if the reply carries no
    /// result or is malformed.
    pub(super) fn into_result(self, request: &Request) -> Option<JobResult> {
        let parsed = |records: Vec<WireRecord>| {
            records
                .into_iter()
                .map(decode_record)
                .collect::<Option<Vec<_>>>()
        };
        match self {
            Self::Done {
                records,
                replayed,
                lost,
            } => Some(Ok(Answer {
                request_id: request.request_id.clone(),
                records: parsed(records)?,
                replayed,
                expired: lost
                    .into_iter()
                    .map(decode_lost_line)
                    .collect::<Option<_>>()?,
            })),
            Self::Short {
                key: short,
                shortage,
                line,
                records,
                further,
            } => Some(Err(JobError::Rejected {
                rejection: Rejection::not_allowed(decode_key(short)?, shortage.into_reason()?),
                line,
                further_shortages: further
                    .into_iter()
                    .map(decode_line_shortage)
                    .collect::<Option<_>>()?,
                records: parsed(records)?,
            })),
            Self::NeedsRows(keys) => Some(Err(JobError::NeedsRows {
                order_id: request.order.as_ref()?.order_id.clone(),
                keys: keys.into_iter().map(decode_key).collect::<Option<_>>()?,
            })),
            Self::OtherFence(_) | Self::Returned | Self::Unknown => None,
        }
    }
}

impl Shortage {
    fn of(reason: &RejectionReason) -> Option<Self> {
        match *reason {
            RejectionReason::Levels(LevelsError::InsufficientStock {
                available,
                quantity,
            }) => Some(Self::Stock {
                available,
                quantity,
            }),
            RejectionReason::Kept {
                available,
                quantity,
                keep,
            } => Some(Self::Kept {
                available,
                quantity,
                keep,
            }),
            RejectionReason::NoWarehouse { quantity, most } => {
                Some(Self::NoWarehouse { quantity, most })
            }
            RejectionReason::LimitExceeded {
                product_id,
                limit,
                units,
            } => Some(Self::Limit {
                product: product_id.get(),
                limit,
                units,
            }),
            _ => None,
        }
    }

    fn into_reason(self) -> Option<RejectionReason> {
        Some(match self {
            Self::Stock {
                available,
                quantity,
            } => LevelsError::InsufficientStock {
                available,
                quantity,
            }
            .into(),
            Self::Kept {
                available,
                quantity,
                keep,
            } => RejectionReason::Kept {
                available,
                quantity,
                keep,
            },
            Self::NoWarehouse { quantity, most } => RejectionReason::NoWarehouse { quantity, most },
            Self::Limit {
                product,
                limit,
                units,
            } => RejectionReason::LimitExceeded {
                product_id: Id::new(product).ok()?,
                limit,
                units,
            },
        })
    }
}

pub(super) fn encode_key(key: StockKey) -> WireKey {
    [key.variant_id.get(), key.warehouse_id.get()]
}

pub(super) fn decode_key([variant, warehouse]: WireKey) -> Option<StockKey> {
    StockKey::new(variant, warehouse).ok()
}

fn decode_lost_line((key, quantity): (WireKey, Option<u64>)) -> Option<ExpiredLine> {
    Some(ExpiredLine {
        key: decode_key(key)?,
        quantity,
    })
}

fn encode_line_shortage(short: &LineShortage) -> WireLineShortage {
    (short.index, encode_key(short.key), short.available)
}

fn decode_line_shortage((index, key, available): WireLineShortage) -> Option<LineShortage> {
    Some(LineShortage {
        index,
        key: decode_key(key)?,
        available,
    })
}

fn encode_record(record: &StockRecord) -> WireRecord {
    let levels = record.levels;
    (
        record.id,
        record.product_id.get(),
        encode_key(record.key),
        [levels.available(), levels.locked(), levels.reserved()],
        record.version,
    )
}

fn decode_record(
    (id, product, key, [available, locked, reserved], version): WireRecord,
) -> Option<StockRecord> {
    Some(StockRecord {
        id,
        product_id: Id::new(product).ok()?,
        key: decode_key(key)?,
        levels: StockLevels::new(available, locked, reserved).ok()?,
        version,
    })
}
