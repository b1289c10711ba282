//! The parts that `Inventory` is built from, for our own tests, benches and chaos scenarios. Any
//! of it may change in any version.

#![allow(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "each module mirrors the one that it is named after"
)]

pub mod cache {
    pub use crate::cache::{Cached, Settings, Warmed, clear};
}

pub mod domain {
    pub use crate::domain::hold_row::HoldRow;
    pub use crate::domain::levels::error::LevelsError;
    pub use crate::domain::log::audit::{Audit, Discrepancy, LogSummary};
    pub use crate::domain::record::row::{RowWrite, StockRow};
    pub use crate::domain::rejection_reason::RejectionReason;
    pub use crate::domain::request::{Customer, Movement, OrderKind, Portion};
    pub use crate::domain::unit_of_work::changed::Changed;
    pub use crate::domain::unit_of_work::rejection::Rejection;
    pub use crate::domain::unit_of_work::work::{Changeset, UnitOfWork};
    use crate::{Change, Id, InvalidRequest, Note, OrderId, Quantity, Request, RequestId};

    #[must_use]
    pub fn order_request(
        order_id: OrderId,
        kind: OrderKind,
        locks: Vec<Change>,
        note: Note,
    ) -> Request {
        Request::for_order(RequestId::generate(), order_id, kind, locks, note)
    }

    pub fn lock_in_first_of(
        variant_id: Id,
        warehouse_ids: &[Id],
        quantity: Quantity,
    ) -> Result<Change, InvalidRequest> {
        Change::lock_in_first_of(variant_id, warehouse_ids, quantity)
    }

    #[must_use]
    pub fn with_limit(lock: Change, limit: Quantity) -> Change {
        Change {
            limit: Some(limit),
            ..lock
        }
    }
}

pub mod expiry {
    pub use crate::expiry::{ExpiryReport, HoldExpiry};
}

pub mod instance {
    use std::sync::Arc;

    pub use crate::instance::{Instance, Mode, lock_nodes};
    use crate::{Error, Inventory, Page, PageSize, Selection, StockRecord, WithSku};

    pub fn instance_of(inventory: &Inventory) -> &Arc<Instance> {
        inventory.instance()
    }

    pub fn inventory_owning(instance: Instance) -> Inventory {
        Inventory::owning(instance)
    }

    pub async fn list_without_timeout(
        inventory: &Inventory,
        selection: &Selection,
        cursor: Option<u64>,
        size: PageSize,
    ) -> Result<Page<WithSku<StockRecord>>, Error> {
        inventory.read_list(selection, cursor, size).await
    }
}

pub mod metrics {
    pub use crate::metrics::{install, rendered};
}

pub mod repository {
    pub use crate::repository::resident::ResidentConfig;
    pub use crate::repository::{
        BoxFuture, Engine, Job, JobResult, Level, Read, RepositoryError, Resident, StockRepository,
    };
}

pub mod service {
    pub use crate::service::{BoundListener, Service};
}

pub mod settings {
    pub use crate::settings::{MIN_TOKEN_LENGTH, ServiceSettings, Settings, SettingsError, Tokens};
    pub use crate::timing::DEFAULT_LEASE_TTL;
}

pub mod store {
    pub use crate::store::database::{Creation, Store, audit, open, open_with};
    pub use crate::store::db::options::{Locking, StoreOptions};
    pub use crate::store::db::url::{DatabaseUrl, MySqlUrl, SqliteUrl};
    pub use crate::store::error::StoreError;
    pub use crate::store::lock_nodes::LockNodes;
    pub use crate::store::pruning::PruningPage;
    pub use crate::store::records::RowLockWait;
    pub use crate::store::transaction::Transaction;
}
