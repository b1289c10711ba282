//! A process that starts servers and then ends in various ways. The tests named `nothing_left`
//! start it, and check that nothing remains.

use testkit::{RedisServer, SqlServer, StartError};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), StartError> {
    match std::env::args().nth(1).as_deref() {
        Some("storm") => storm().await,
        Some("container") => {
            let server = SqlServer::container_mysql9().await?;
            println!("ready");
            std::future::pending::<()>().await;
            drop(server);
            Ok(())
        }
        ending => servers(ending).await,
    }
}

/// Starts servers until it is killed, probably during a start.
async fn storm() -> Result<(), StartError> {
    println!("ready");
    let mut servers = Vec::new();
    loop {
        servers.extend(RedisServer::fleet(4).await?);
    }
}

/// Starts a server for every state, and then ends in the requested way.
async fn servers(ending: Option<&str>) -> Result<(), StartError> {
    let servers = RedisServer::fleet(3).await?;
    let sql = SqlServer::start().await?;
    let paused = servers[1].pause().await;
    let killed = servers[2].kill().await;
    assert!(paused.is_ok() && killed.is_ok(), "{paused:?} {killed:?}");
    println!("ready");
    match ending {
        Some("abort") => std::process::abort(),
        Some("exit") => std::process::exit(0),
        _ => std::future::pending::<()>().await,
    }
    drop((servers, sql));
    Ok(())
}
