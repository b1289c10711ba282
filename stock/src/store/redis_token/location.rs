//! Describes where a database is.
//!
//! NOTE: digests of these texts are stored, so the texts must not change. They look like the output
//! of `Debug`, but must not use it, because that may differ between compilers.

use std::path::Path;
use std::time::{Duration, SystemTime};

pub(super) fn of_server(name: Option<&str>, host: &str, database: Option<&str>) -> String {
    let [name, database] = [name, database].map(|text| optional(text.map(quoted)));
    format!("{name} {host} {database}")
}

pub(super) fn of_file(path: &Path) -> String {
    let metadata = path.metadata().ok();
    let created = metadata.as_ref().and_then(|file| file.created().ok());
    let created = created.and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    let identity = optional(created.map(time));
    #[cfg(unix)]
    let identity = {
        use std::os::unix::fs::MetadataExt as _;
        let inode = optional(metadata.map(|file| file.ino().to_string()));
        format!("({identity}, {inode})")
    };
    let path = path.canonicalize().ok();
    let path = optional(path.map(|path| quoted(&path.to_string_lossy())));
    format!("{path} {identity}")
}

fn optional(text: Option<String>) -> String {
    text.map_or_else(|| "None".to_owned(), |text| format!("Some({text})"))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', r#"\""#))
}

fn time(since_epoch: Duration) -> String {
    if cfg!(windows) {
        // Windows counts intervals of 100 ns since the year 1601.
        let intervals = (since_epoch + Duration::from_hours(134774 * 24)).as_nanos() / 100;
        return format!("SystemTime {{ intervals: {intervals} }}");
    }
    let (seconds, nanoseconds) = (since_epoch.as_secs(), since_epoch.subsec_nanos());
    format!("SystemTime {{ tv_sec: {seconds}, tv_nsec: {nanoseconds} }}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_location_of_a_server_has_the_text_that_is_stored() {
        let location = of_server(Some("db:3306"), "10.0.0.1:3306", Some(r#"kä's"\"#));
        assert_eq!(
            location,
            r#"Some("db:3306") 10.0.0.1:3306 Some("kä's\"\\")"#
        );
        assert_eq!(of_server(None, "db:3306", None), "None db:3306 None");
    }

    #[cfg(unix)]
    #[test]
    fn the_location_of_a_file_has_the_text_that_is_stored() {
        use std::os::unix::fs::MetadataExt as _;

        let file = tempfile::NamedTempFile::new().unwrap();
        let metadata = file.path().metadata().unwrap();
        let created = metadata.created().map_or("None".to_owned(), |time| {
            let time = time.duration_since(SystemTime::UNIX_EPOCH).unwrap();
            let (seconds, nanoseconds) = (time.as_secs(), time.subsec_nanos());
            format!("Some(SystemTime {{ tv_sec: {seconds}, tv_nsec: {nanoseconds} }})")
        });
        let (path, inode) = (file.path().canonicalize().unwrap(), metadata.ino());
        let expected = format!("Some(\"{}\") ({created}, Some({inode}))", path.display());
        assert_eq!(of_file(file.path()), expected);
        assert_eq!(of_file(&path.join("missing")), "None (None, None)");
    }
}
