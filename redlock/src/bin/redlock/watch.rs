//! `redlock watch`: prints the holder of a lock, and each change.

use std::io::{self, Write as _};

use redlock::{Cause, LockState};
use serde_json::{Value, json};

use crate::options;
use crate::output::{self, FatalError};
use crate::settings::NodeUrls;
use crate::status::OK;

pub(crate) async fn watch(options: &options::Watch) -> Result<u8, FatalError> {
    let redlock = NodeUrls::read(&options.nodes)?.build_read_only_manager(&options.nodes)?;
    let resource = options.resource.as_str();
    let mut watch = redlock.watch(resource);
    loop {
        let state = watch.changed().await;
        if let LockState::Unknown { nodes, .. } = &state
            && let Some(rejection) = nodes
                .iter()
                .find(|node| node.cause == Cause::InvalidResource)
        {
            return Err(FatalError::usage(&rejection.detail));
        }
        let line = if options.nodes.json {
            state_json(resource, &state).to_string()
        } else {
            output::escape_line(&format!("{resource}: {state}"))
        };
        match writeln!(io::stdout(), "{line}") {
            Ok(()) => {}
            // Exit with success if the pipe is closed, because its reader, such as `head`, has seen
            // enough.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(OK),
            Err(error) => {
                return Err(FatalError::system_call_failed(
                    "failed to print the state",
                    &error,
                ));
            }
        }
    }
}

fn state_json(resource: &str, state: &LockState) -> Value {
    let (word, failures) = match state {
        LockState::Held { .. } => ("held", &[][..]),
        LockState::Unknown { nodes, .. } => ("unknown", &nodes[..]),
        _ => ("free", &[][..]),
    };
    json!({
        "resource": resource,
        "state": word,
        "owner": state.owner(),
        "failures": failures.iter().map(output::node_failure_json).collect::<Value>(),
    })
}
