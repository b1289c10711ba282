//! The control room over HTTP: a snapshot, a stream of snapshots, and in the demo the buttons for
//! lock nodes and instances.
//!
//! NOTE: an `operation_id` must not change, because generated clients name their methods after it.

use axum::Json;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use futures_util::stream::{self, Stream};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::domain::code::Code;
use crate::instance::Mode;
use crate::service::app::App;
use crate::service::control_room::{InstanceCommand, Snapshot};
use crate::service::problem::Problem;

pub(super) fn router(mode: Mode) -> OpenApiRouter<App> {
    let router = OpenApiRouter::new()
        .routes(routes!(read_room))
        .routes(routes!(watch));
    if mode == Mode::Demo {
        router
            .routes(routes!(control_node))
            .routes(routes!(control_instance))
    } else {
        router
    }
}

/// Get the control room's data
#[utoipa::path(get, path = "/v1/room", operation_id = "look", tag = "room",
    responses((status = 200, description = "The state of this instance, at most a second old", body = Snapshot)))]
async fn read_room(State(app): State<App>) -> Json<Snapshot> {
    let snapshot = app.room.snapshots.borrow().clone();
    Json(
        app.room
            .snapshot_with_current_records(&snapshot, &app.inventory)
            .await,
    )
}

/// Stream the control room's data
///
/// Sends a server-sent event named `room` every second, with the same data as `/v1/room`.
#[utoipa::path(get, path = "/v1/room/stream", tag = "room",
    responses((status = 200, description = "An endless stream of events", body = String, content_type = "text/event-stream")))]
async fn watch(
    State(app): State<App>,
) -> Result<Sse<impl Stream<Item = Result<Event, !>>>, Problem> {
    let permit = app.acquire_control_room_permit()?;
    let snapshots = app.room.snapshots.clone();
    let events = stream::unfold((snapshots, true), move |(mut snapshots, is_first)| {
        let app = app.clone();
        let _ = &permit;
        async move {
            if !is_first {
                tokio::select! {
                    // Prefer a new snapshot to the shutdown, so that the client gets the last
                    // snapshot too.
                    biased;
                    changed = snapshots.changed() => changed.ok()?,
                    () = app.closing.cancelled() => return None,
                }
            }
            let snapshot = snapshots.borrow_and_update().clone();
            let snapshot = app
                .room
                .snapshot_with_current_records(&snapshot, &app.inventory)
                .await;
            // The conversion always succeeds, because a snapshot has only numbers and texts.
            let event = Event::default().event("room").json_data(snapshot).ok()?;
            Some((Ok(event), (snapshots, false)))
        }
    });
    Ok(Sse::new(events).keep_alive(KeepAlive::default()))
}

/// Fail or recover a simulated lock node
///
/// Available only in `stock demo`. `freeze` makes the node stop responding until you `unfreeze` it.
/// `kill` stops the node, and `restart` starts it again without its data.
#[utoipa::path(post, path = "/v1/room/nodes/{number}/{action}", operation_id = "hurt", tag = "room",
    params(("number" = usize, Path, minimum = 1, example = 1),
        ("action" = String, Path, pattern = "^(freeze|unfreeze|kill|restart)$", example = "freeze")),
    responses((status = 204, description = "Done")))]
async fn control_node(
    State(app): State<App>,
    Path((number, action)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let node = number
        .parse()
        .ok()
        .and_then(|number| app.room.local_node(number));
    let node = node.ok_or_else(|| Problem::new(Code::NotFound, "no such lock node"))?;
    match action.as_str() {
        "freeze" => node.hang(),
        "unfreeze" => node.resume(),
        "kill" => node.kill(),
        "restart" => node.restart(false),
        _ => {
            return Err(Problem::invalid(
                "unknown action; use freeze, unfreeze, kill or restart",
            ));
        }
    }
    app.room.demo.send_modify(|_| ());
    Ok(StatusCode::NO_CONTENT)
}

/// Kill or restart an instance
///
/// Available only in `stock demo`, during its protected sale. `kill` stops the instance as if its
/// machine had failed, and `restart` starts it again unless it is already running.
#[utoipa::path(post, path = "/v1/room/instances/{number}/{action}", operation_id = "control_instance", tag = "room",
    params(("number" = usize, Path, minimum = 1, example = 1),
        ("action" = String, Path, pattern = "^(kill|restart)$", example = "kill")),
    responses((status = 204, description = "The demo received the command")))]
async fn control_instance(
    State(app): State<App>,
    Path((number, action)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let no_instance = || Problem::new(Code::NotFound, "no such instance");
    let numbers = 1..=app.room.demo_instance_count();
    let number = number
        .parse()
        .ok()
        .filter(|number| numbers.contains(number));
    let index = number.ok_or_else(no_instance)? - 1;
    let command = match action.as_str() {
        "kill" => InstanceCommand::Kill(index),
        "restart" => InstanceCommand::Restart(index),
        _ => return Err(Problem::invalid("unknown action; use kill or restart")),
    };
    let sent = app.room.instance_commands.send(command);
    sent.map_err(|_| no_instance())?;
    Ok(StatusCode::NO_CONTENT)
}
