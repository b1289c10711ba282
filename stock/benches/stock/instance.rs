//! The start and the end of one `stock serve`.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use rustix::process::Signal;
use testkit::StockServer;

/// The timeout for a shutdown, in which `resident` writes its waiting orders.
const SHUTDOWN: Duration = Duration::from_mins(2);

/// The command of an instance. It has the default log filter, without the lines of the start and
/// the end.
pub(crate) fn service(program: &Path) -> Command {
    let mut command = StockServer::command(program);
    command.env("RUST_LOG", "warn,sqlx=error");
    command
}

/// Ends an instance as Ctrl-C does: it writes all orders and releases its leases, but does not wait
/// for load balancers.
pub(crate) async fn stop(instance: &StockServer) -> anyhow::Result<()> {
    instance.signal(Signal::INT)?;
    let status = instance.ended(SHUTDOWN).await?;
    ensure!(status.success(), "the service has ended with {status}");
    Ok(())
}
