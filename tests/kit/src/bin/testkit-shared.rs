//! Runs one SQL server for all tests of a run: `testkit-shared sql` for the installed one, or
//! `testkit-shared IMAGE` for a container, such as `mysql:9`.
//!
//! Prints the server's URL when it answers, and stops the server when standard input ends. If this
//! program is interrupted or killed, the reaper stops the server.

use std::io;
use std::process::ExitCode;

use testkit::{SqlBuilder, SqlServer, StartError};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let started = match std::env::args().nth(1).as_deref() {
        Some("sql") => for_many_tests().start().await,
        Some(image) => for_many_tests().start_image(image).await,
        None => {
            eprintln!("error: name the server: `sql`, or an image such as `mysql:9`");
            return ExitCode::from(2);
        }
    };
    match started.and_then(|server| serve(&server)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

/// One test may open 200 connections, and a machine runs three tests for each processor.
fn for_many_tests() -> SqlBuilder {
    SqlServer::builder()
        .arg("--max-connections=10000")
        .arg("--innodb-buffer-pool-size=256M")
}

fn serve(server: &SqlServer) -> Result<(), StartError> {
    println!("{}", server.url("test"));
    match io::copy(&mut io::stdin(), &mut io::sink()) {
        Ok(_) => Ok(()),
        Err(source) => Err(StartError::Io {
            what: "cannot read standard input".to_owned(),
            source,
        }),
    }
}
