//! A fake service: the page's own files, and a stream with events from the test.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use axum::Router;
use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use futures_util::stream;
use tokio::net::TcpListener;
use tokio::sync::broadcast;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/service/pages");

/// Answers with a file of the page.
async fn file(uri: Uri) -> impl IntoResponse {
    let name = if uri.path() == "/" {
        "/room.html"
    } else {
        uri.path()
    };
    let kind = match name.rsplit('.').next() {
        Some("css") => "text/css",
        Some("js") => "text/javascript",
        Some("svg") => "image/svg+xml",
        _ => "text/html",
    };
    (
        [(CONTENT_TYPE, kind)],
        std::fs::read(format!("{PAGE}{name}")).unwrap(),
    )
}

/// Ends with the test.
pub(crate) struct Stub {
    pub(crate) url: String,
    /// The next events of the stream. `None` ends it.
    said: broadcast::Sender<Option<String>>,
    /// The status for new clients.
    status: Arc<AtomicU16>,
}

impl Stub {
    pub(crate) async fn start() -> Self {
        let (said, status) = (broadcast::channel(16).0, Arc::new(AtomicU16::new(200)));
        let files = Router::new().fallback(file);
        let (teller, answer) = (said.clone(), status.clone());
        let router = files.route(
            "/v1/room/stream",
            get(async move || listen(&teller, &answer)),
        );
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await });
        Self { url, said, status }
    }

    /// Sends this text to the clients. Waits for a client if there is none.
    pub(crate) async fn say(&self, text: &str) {
        testkit::eventually(async || self.said.receiver_count() > 0).await;
        self.said.send(Some(text.to_owned())).unwrap();
    }

    /// Ends the stream. New clients get this status.
    pub(crate) fn hang_up(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
        let _ = self.said.send(None);
    }
}

fn listen(said: &broadcast::Sender<Option<String>>, status: &AtomicU16) -> Response {
    let status = StatusCode::from_u16(status.load(Ordering::Relaxed)).unwrap();
    if status != StatusCode::OK {
        return status.into_response();
    }
    let heard = stream::unfold(said.subscribe(), async |mut said| {
        let text = said.recv().await.ok()??;
        Some((Ok::<_, !>(text), said))
    });
    (
        [(CONTENT_TYPE, "text/event-stream")],
        Body::from_stream(heard),
    )
        .into_response()
}
