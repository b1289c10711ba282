//! `stock serve`: runs the instance over HTTP until a signal ends it.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;

use super::output::print_line;
use super::signals::Signals;
use crate::instance::{Config, Instance, Mode};
use crate::metrics;
use crate::service::BoundListener;
use crate::settings::ServiceSettings;

/// Time limit for closing leases and connections, after the service has stopped.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs the HTTP service.
///
/// Migrates the database, and prints `listening on http://…` once it accepts requests. On SIGTERM
/// or Ctrl-C, the service shuts down gracefully: it finishes the requests in flight and releases
/// its locks. After SIGTERM, it first keeps serving for STOCK_DRAIN while /readyz responds with
/// 503. A second signal stops the service immediately. On Linux, SIGHUP acts like a first SIGTERM,
/// unless it was ignored at startup.
///
/// Pass passwords and tokens as variables, because other users of this machine can see flags.
#[derive(Debug, Args)]
pub(crate) struct Serve {
    #[command(flatten)]
    pub(crate) settings: ServiceSettings,
}

/// Runs the service until it receives a shutdown signal.
pub(crate) async fn serve(settings: &ServiceSettings) -> anyhow::Result<ExitCode> {
    let warm_list = settings.base.warm_list()?;
    let mut signals = Signals::listen()?;
    // Install the metrics recorder first, because metrics that are reported earlier are lost.
    metrics::install();
    let mut listener = BoundListener::bind(settings.clone(), Mode::Service)?;
    let opened = tokio::select! {
        instance = open_instance(settings) => instance.map(Some),
        never = listener.serve_probes() => match never {},
        // Stop at once on a signal, even during a migration. The next start finishes an interrupted
        // migration.
        _ = signals.next() => Ok(None),
    };
    let Ok(Some(instance)) = opened else {
        listener.reject_waiting_and_close().await;
        return opened.map(|_| ExitCode::SUCCESS);
    };
    let instance = Arc::new(instance);
    let service = listener.open(instance.clone(), Mode::Service);
    let inventory = service.inventory().clone();
    tokio::spawn(inventory.warm_up(warm_list));
    let url = service.url();
    let database = instance.store().url();
    print_line(format_args!(
        "listening on {url}\ncontrol room: {url}/\nAPI: {url}/docs\ndatabase: {database}"
    ))?;
    tracing::info!(url, %database, "listening");
    let needs_drain = signals.next().await;
    tracing::info!("shutting down");
    let shutdown = async {
        if needs_drain {
            service.drain().await;
        }
        service.close().await;
        // Extend the shutdown timeout by `resident_lag`. That setting lets the database lag behind
        // Redis, so Redis may hold that many seconds of orders that must still be written to the
        // database.
        instance
            .close(CLOSE_TIMEOUT + settings.base.resident_lag)
            .await;
    };
    tokio::select! {
        () = shutdown => Ok(ExitCode::SUCCESS),
        _ = signals.next() => Ok(ExitCode::FAILURE),
    }
}

async fn open_instance(settings: &ServiceSettings) -> anyhow::Result<Instance> {
    let config = Config {
        lock_ttl: settings.lock_ttl,
        ..Config::from_settings(&settings.base, Mode::Service)?
    };
    Instance::open_with_config(&config).await
}
