//! `redlock watch`: prints the holder of a lock, and each change.

use std::io::{self, Write as _};

use redlock::{Cause, LockState};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, Failure};
use crate::settings::Urls;
use crate::status::OK;

pub(crate) async fn watch(options: &options::Watch) -> Result<u8, Failure> {
    let redlock = Urls::read(&options.nodes)?.observer(&options.nodes)?;
    let resource = options.resource.as_str();
    let mut watch = redlock.watch(resource);
    loop {
        let state = watch.changed().await;
        if let LockState::Unknown { nodes, .. } = &state
            && let Some(rejection) = nodes.iter().find(|it| it.cause == Cause::InvalidResource)
        {
            return Err(Failure::usage(&rejection.detail));
        }
        let line = if options.nodes.json {
            object(resource, &state).to_string()
        } else {
            format!("{}: {state}", output::name(resource))
        };
        match writeln!(io::stdout(), "{line}") {
            Ok(()) => {}
            // Exit with success if the pipe is closed, because its reader, such as `head`, has seen
            // enough.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(OK),
            Err(error) => return Err(Failure::system("failed to print the state", &error)),
        }
    }
}

fn object(resource: &str, state: &LockState) -> Value {
    let (word, failures) = match state {
        LockState::Held { .. } => ("held", &[][..]),
        LockState::Unknown { nodes, .. } => ("unknown", &nodes[..]),
        _ => ("free", &[][..]),
    };
    json!({
        "resource": resource,
        "state": word,
        "owner": state.owner(),
        "failures": failures.iter().map(output::node_failure).collect::<Value>(),
    })
}
