//! Method names from earlier releases, kept so that programs that use them still compile.

use std::time::Duration;

use super::Redlock;
use crate::error::{Cause, ExtendError, LossReason};
use crate::lease::Lease;
use crate::lock::Guard;
use crate::protocol::fencing::FencingToken;

#[doc(hidden)]
impl Redlock {
    #[deprecated(note = "use `node_status`")]
    pub fn standing(&self) -> Vec<(String, Option<Cause>)> {
        self.node_status()
    }
}

// Forward the lease's methods by hand, because a path such as `Guard::fence` does not go through
// `Deref`. Do not deprecate them: they shadow the lease's methods, so every `guard.fence()` would
// warn.
#[doc(hidden)]
impl Guard {
    pub fn lease(&self) -> &Lease {
        self
    }

    pub fn fence(&self) -> FencingToken {
        self.lease().fence()
    }

    pub fn validity(&self) -> Duration {
        self.lease().validity()
    }

    pub fn is_valid(&self) -> bool {
        self.lease().is_valid()
    }

    pub fn lost(&self) -> impl Future<Output = LossReason> + Send + use<> {
        self.lease().lost()
    }

    pub async fn extend(&self, ttl: Duration) -> Result<(), ExtendError> {
        self.lease().extend(ttl).await
    }
}
