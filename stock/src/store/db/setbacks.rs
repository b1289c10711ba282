//! Reports the moments at which the database may have lost changes, so that caches are cleared.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

/// Notifies subscribers when the database may have lost commits. All clones notify the same
/// subscribers.
#[derive(Debug, Clone, Default)]
pub(in crate::store) struct DataLossSignal {
    sender: watch::Sender<()>,
    /// The server of the latest connection.
    server: Arc<Mutex<Option<String>>>,
}

impl DataLossSignal {
    pub(in crate::store) fn report(&self) {
        self.sender.send_replace(());
    }

    pub(in crate::store) fn subscribe(&self) -> watch::Receiver<()> {
        self.sender.subscribe()
    }

    /// Records which server a new connection reached, and reports possible data loss if the server
    /// has changed. The new server may lack the latest commits, and a cache knows about commits
    /// before the change feed does.
    pub(super) fn note_server(&self, name: String) {
        let mut server = self.server.lock();
        if server.as_ref().is_some_and(|previous| *previous != name) {
            self.report();
        }
        *server = Some(name);
    }
}
