//! Removes the parts of the URL that MySQL and MariaDB repeat in their errors. The server truncates
//! long names, so they are found by their place in the message.

use std::error::Error;

use sqlx::error::{DatabaseError, Error as Driver, ErrorKind};
use sqlx::mysql::MySqlDatabaseError;

/// A server's error with another message.
#[derive(Debug, thiserror::Error)]
#[error("{number}: {message}")]
pub(super) struct Redacted {
    pub(super) number: u16,
    message: String,
}

pub(super) fn without_login_or_database(error: Driver) -> Driver {
    let reported = error
        .as_database_error()
        .and_then(<dyn DatabaseError>::try_downcast_ref);
    match reported.and_then(redact) {
        Some(redacted) => Driver::Database(Box::new(redacted)),
        None => error,
    }
}

fn redact(error: &MySqlDatabaseError) -> Option<Redacted> {
    let number = error.number();
    let message = match number {
        1044 => "this user has no access to the database".to_owned(),
        1049 | 1059 | 1102 | 1300 => "unknown database".to_owned(),
        1064 | 1115 | 1193 | 1273 | 1298 => {
            "invalid syntax or setting; check the URL's charset, collation and time zone".to_owned()
        }
        1203 | 1226 => "this user has reached its limit of connections or queries".to_owned(),
        _ => {
            let (start, rest) = error.message().split_once("user '")?;
            let end = rest.rsplit_once("'@'").map_or("'", |(_, end)| end);
            format!("{start}user '***'@'{end}")
        }
    };
    Some(Redacted { number, message })
}

impl DatabaseError for Redacted {
    fn message(&self) -> &str {
        &self.message
    }

    fn as_error(&self) -> &(dyn Error + Send + Sync + 'static) {
        self
    }

    fn as_error_mut(&mut self) -> &mut (dyn Error + Send + Sync + 'static) {
        self
    }

    fn into_error(self: Box<Self>) -> Box<dyn Error + Send + Sync> {
        self
    }

    fn kind(&self) -> ErrorKind {
        ErrorKind::Other
    }
}
