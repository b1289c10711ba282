//! The two round trips before a COMMIT: one locks rows and reads what requests need, the other
//! writes their changes.

use std::time::{Duration, UNIX_EPOCH};

use super::conflict::ConflictCause;
use super::customers::{self, CustomerRowSearch};
use super::db::row::Row;
use super::db::session::{parse_database_time, select_database_time};
use super::db::statement::{Statement, sorted_distinct};
use super::holds::parse_hold_row;
use super::holds::search::HoldSearch;
use super::records::{self, RowLockWait};
use super::{StoreError, Transaction, facts, holds, log};
use crate::domain::customer::CustomerRow;
use crate::domain::hold_row::HoldRow;
use crate::domain::log::LogEntry;
use crate::domain::operation::StockKey;
use crate::domain::record::StockRow;
use crate::domain::request::Request;
use crate::domain::unit_of_work::{Changeset, UnitOfWork};

/// What a transaction has to lock and read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TransactionNeeds<'a> {
    /// The rows to lock, sorted.
    pub(crate) keys: &'a [StockKey],
    pub(crate) wait: RowLockWait,
    pub(crate) requests: &'a [&'a Request],
    /// Whether to read the forwarding fence, which forwarded requests need.
    pub(crate) fence: bool,
}

/// The locked rows, and the other data that a transaction reads to decide its requests.
#[derive(Debug, Clone)]
pub(crate) struct LockedData {
    pub(crate) rows: Vec<StockRow>,
    /// A hold can appear twice: the later entry is newer. The holds of records that are not locked
    /// may change at any time.
    pub(crate) holds: Vec<HoldRow>,
    pub(crate) customer_rows: Vec<CustomerRow>,
    /// The log entries of requests that were applied earlier, which identify retries. They are
    /// grouped by request, and in order within each request.
    pub(crate) logged: Vec<LogEntry>,
    /// The forwarding fence, if it was needed. It is not locked, so the commit has to check it
    /// again.
    pub(crate) fence: u64,
}

impl LockedData {
    /// Begins the work on these rows. `fence` gives the token of the lease under which a row
    /// changes, if there is one.
    pub(crate) fn into_unit_of_work(self, fence: impl Fn(&StockRow) -> Option<u64>) -> UnitOfWork {
        let mut work = UnitOfWork::default();
        for row in self.rows {
            work.put_row(row, fence(&row));
        }
        for hold in self.holds {
            work.put_hold_row(hold);
        }
        for row in self.customer_rows {
            work.put_customer_row(row);
        }
        work.put_logged_entries(self.logged);
        work
    }
}

impl Transaction {
    /// Locks rows, and reads what the requests need. Returns `None` if other transactions keep rows
    /// locked for longer than a short or medium wait. The transaction is still usable in that case.
    ///
    /// That is usually one round trip. A second one follows if the first shows an order with very
    /// many holds, or an order whose customer the requests have not named.
    ///
    /// NOTE: the reads must be separate statements. A statement sees the database as it was when
    /// the statement started, so a read inside the locking statement would miss whatever the row's
    /// previous lock holder committed during the wait.
    pub(crate) async fn try_lock_rows_and_read(
        &mut self,
        needs: TransactionNeeds<'_>,
    ) -> Result<Option<LockedData>, StoreError> {
        let TransactionNeeds {
            keys,
            wait,
            requests,
            ..
        } = needs;
        let ids = sorted_distinct(requests.iter().map(|request| request.request_id.clone()));
        let mut hold_search = HoldSearch::new(requests);
        let mut customer_search = CustomerRowSearch::new(requests);
        let needs_clock = requests.iter().any(|request| request.sets_expiry());
        let mut lock = Some(records::lock_statement(keys, wait));
        let mut locked_rows = Vec::new();
        loop {
            let limited = &customer_search.limited;
            let mut other_holds = hold_search.select_large_orders();
            other_holds
                .extend((!limited.is_empty()).then(|| holds::select_by_customers(limited.iter())));
            // NOTE: the order of the reads matters, because other transactions commit between them.
            // - A cart's revisions are read before its holds. Each replacement of the cart inserts
            //   the next revision number. If another replacement commits in between, both choose
            //   the same number, and this insert fails.
            // - A customer's rows are read before the holds of that customer's other orders. Each
            //   check of a limit inserts the customer's next sequence number, its `turn`. For
            //   example, this transaction reads turn 4, and then another order commits turn 5. This
            //   insert of turn 5 fails, so the two orders cannot exceed the limit together.
            // - The log comes after the holds. If a simultaneous retry of a payment has just moved
            //   the units, this transaction finds the retry's log entries, and does not reject the
            //   payment.
            let groups = [
                Vec::from_iter(lock.take()),
                Vec::from_iter(customer_search.select_cart_revisions()),
                Vec::from_iter(hold_search.select_small_orders()),
                customer_search.statements(),
                other_holds,
                vec![log::select_by_requests(&ids)],
                Vec::from_iter(needs.fence.then(facts::select_forwarding_fence)),
                Vec::from_iter(needs_clock.then(select_database_time)),
            ];
            let [
                rows,
                revisions,
                holds,
                customers,
                other_holds,
                logged,
                fence,
                clock,
            ] = match self.run_groups_in_one_round_trip(groups).await {
                Err(error) if wait != RowLockWait::Long && error.is_statement_timeout() => {
                    return Ok(None);
                }
                found => found?,
            };
            locked_rows.extend(parse_rows(&rows, records::parse_stock_row)?);
            let mut holds = parse_rows(&holds, parse_hold_row)?;
            let lacks_holds = hold_search.adjust_if_limit_exceeded(&holds);
            holds.extend(parse_rows(&other_holds, parse_hold_row)?);
            let mut customer_rows = parse_rows(&customers, customers::parse_customer_row)?;
            customer_rows.extend(parse_rows(&revisions, customers::parse_customer_row)?);
            if !customer_search.widen_if_incomplete(&holds, &customer_rows) && !lacks_holds {
                self.clock = parse_rows(&clock, parse_database_time)?.pop();
                return Ok(Some(LockedData {
                    rows: locked_rows,
                    holds,
                    customer_rows,
                    logged: log::sorted_by_request(parse_rows(&logged, log::parse_entry)?),
                    fence: facts::parse_forwarding_fence(&fence)?,
                }));
            }
        }
    }

    /// Runs groups of statements in one round trip. Returns the rows of each group.
    async fn run_groups_in_one_round_trip<const N: usize>(
        &mut self,
        groups: [Vec<Statement<'_>>; N],
    ) -> Result<[Vec<Row>; N], StoreError> {
        let sizes = groups.each_ref().map(Vec::len);
        let statements: Vec<_> = groups.into_iter().flatten().collect();
        let mut responses = self.session.run(&statements).await?.into_iter();
        Ok(sizes.map(|size| {
            let group = responses.by_ref().take(size);
            group.flat_map(|response| response.rows).collect()
        }))
    }

    /// Writes rows, log entries, holds, and the rows of customers.
    pub async fn save(&mut self, changeset: &Changeset) -> Result<(), StoreError> {
        let now = self.time_for_expiry(&changeset.holds).await?;
        let mut statements = Vec::from_iter(customers::insert_statement(&changeset.customer_rows));
        let has_customers = !statements.is_empty();
        statements.extend(records::writes::update_statement(&changeset.rows));
        statements.extend(self.log_insert_statements(&changeset.entries));
        statements.extend(holds::writes::statements_for(&changeset.holds, now));
        match self.execute_all(statements).await {
            Err(error) if has_customers && error.is_unique_violation() => {
                Err(ConflictCause::RowChanged.into())
            }
            saved => saved,
        }
    }

    /// The time since the Unix epoch from which the new expiry times of these holds count. It takes
    /// a round trip only if the rows were locked with [`lock_rows`](Self::lock_rows).
    async fn time_for_expiry(&mut self, holds: &[HoldRow]) -> Result<Duration, StoreError> {
        if self.clock.is_none() && holds::writes::need_clock(holds) {
            self.clock = Some(Box::pin(self.session.database_time()).await?);
        }
        let now = self.clock.unwrap_or(UNIX_EPOCH);
        Ok(now.duration_since(UNIX_EPOCH).unwrap_or_default())
    }
}

fn parse_rows<T>(
    rows: &[Row],
    read: fn(&Row) -> Result<T, StoreError>,
) -> Result<Vec<T>, StoreError> {
    rows.iter().map(read).collect()
}
