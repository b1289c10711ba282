//! Valid and invalid settings.

use std::time::Duration;

use clap::error::ErrorKind;
use redlock::RestartGuard;

use super::*;

fn with(variable: &str, value: &str) -> Result<Settings, String> {
    let settings =
        Settings::from_variables(&[(variable, value)]).map_err(|error| error.to_string())?;
    settings.check().map_err(|error| error.to_string())?;
    Ok(settings)
}

#[test]
fn unset_variables_give_the_default_settings() {
    let settings = Settings::from_variables(&[]).unwrap();
    assert_eq!(settings.database().unwrap().to_string(), DEFAULT_DATABASE);
    assert!(settings.nodes().unwrap().is_empty() && settings.redis().unwrap().is_none());
    assert!(settings.api_token.is_none() && settings.tls().unwrap().is_none());
    assert_eq!(
        (settings.repository, settings.redlock_restart_guard),
        (RepositoryKind::Redlock, RestartGuard::MaxTtl)
    );
    assert_eq!(
        (settings.queue, settings.request_timeout),
        (4_096, Duration::from_secs(30))
    );
    assert_eq!(
        with("DATABASE_URL", "")
            .unwrap()
            .database()
            .unwrap()
            .to_string(),
        DEFAULT_DATABASE
    );
}

#[test]
fn valid_setting_values_are_parsed_from_their_variables() {
    assert_eq!(
        with("REDLOCK_NODES", "redis://a, redis://b")
            .unwrap()
            .nodes()
            .unwrap(),
        ["redis://a", "redis://b"]
    );
    for (name, kind) in [
        ("row-lock", RepositoryKind::RowLock),
        ("redlock", RepositoryKind::Redlock),
        ("resident", RepositoryKind::Resident),
    ] {
        assert_eq!(with("STOCK_REPOSITORY", name).unwrap().repository, kind);
        assert_eq!(kind.to_string(), name);
    }
    for (text, guard) in [
        ("max-ttl", RestartGuard::MaxTtl),
        ("off", RestartGuard::Off),
        ("30", RestartGuard::For(Duration::from_secs(30))),
    ] {
        assert_eq!(
            with("REDLOCK_RESTART_GUARD", text)
                .unwrap()
                .redlock_restart_guard,
            guard
        );
    }
    assert_eq!(
        with("REDIS_HOST", "cache.example")
            .unwrap()
            .redis()
            .unwrap()
            .unwrap()
            .to_string(),
        "cache.example:6379/0"
    );
    assert_eq!(
        with("REDIS_PASSWORD", "secret").unwrap().redis().unwrap(),
        None
    );
    assert_eq!(
        with("STOCK_BIND", "localhost:0").unwrap().bind.to_string(),
        "127.0.0.1:0"
    );
    assert_eq!(
        with("STOCK_LOG_FORMAT", "json").unwrap().log_format,
        LogFormat::Json
    );
    assert!(!with("STOCK_MIGRATE", "off").unwrap().migrate);
    assert_eq!(
        with("STOCK_RESIDENT_LAG", "30").unwrap().resident_lag,
        Duration::from_secs(30)
    );
    assert_eq!(
        with("STOCK_HOSTS", "A.example, b").unwrap().hosts,
        ["a.example", "b"]
    );
    assert_eq!(
        with("STOCK_CACHE_WARM", "2/0, 3/0")
            .unwrap()
            .warm_list()
            .unwrap()
            .keys
            .len(),
        2
    );
    assert_eq!(
        with("STOCK_RETENTION", "90d").unwrap().retention,
        Some(Duration::from_hours(90 * 24))
    );
}

#[test]
fn an_invalid_setting_error_names_the_variable_the_value_and_the_allowed_values() {
    for (variable, value, allowed) in [
        ("DATABASE_URL", "postgres://localhost/stock", "mysql://"),
        ("REDLOCK_NODES", "redis://a,,redis://b", "redis://host:port"),
        ("REDLOCK_NODES", "redis://h:1,,", "a comma without a URL"),
        (
            "STOCK_REPOSITORY",
            "optimistic",
            "row-lock, redlock or resident",
        ),
        ("STOCK_RETENTION", "1s", "an age of at least 1h"),
        ("REDIS_PORT", "redis", "1 to 65535"),
        ("REDIS_PORT", "0", "1 to 65535"),
        ("REDIS_DB", "-1", "0 to 65535"),
        ("REDIS_TLS", "perhaps", "on or off"),
        (
            "REDLOCK_RESTART_GUARD",
            "never",
            "max-ttl, off or whole seconds",
        ),
        (
            "REDLOCK_RESTART_GUARD",
            "1.5",
            "max-ttl, off or whole seconds",
        ),
        ("REDLOCK_RESTART_GUARD", "0", "from 1 to 86400"),
        ("REDLOCK_RESTART_GUARD", "86401", "from 1 to 86400"),
        ("STOCK_BIND", "8080", "address:port"),
        ("STOCK_LOG_FORMAT", "xml", "text or json"),
        ("STOCK_HOSTS", "a:80", "without ports"),
        ("REDIS_HOST", "redis://h", "a name or an address"),
        ("STOCK_RESIDENT_LAG", "601", "0 to 600"),
        ("STOCK_QUEUE", "0", "1 to 1000000"),
        ("STOCK_TLS_CERT", "cert.pem", "STOCK_TLS_KEY is not set"),
    ] {
        let message = with(variable, value).unwrap_err();
        let is_url = value.contains("://");
        assert_eq!(message.contains(value), !is_url, "{message}");
        for part in [variable, allowed] {
            assert!(message.contains(part), "{message} lacks {part}");
        }
    }
    let unknown = Settings::from_variables(&[("STOCK_QUEU", "1")]).unwrap_err();
    assert_eq!(unknown.kind(), ErrorKind::UnknownArgument);
}

/// Secrets with each printable character, in URLs also percent-encoded. Some cannot be used, and
/// then the error shows them.
#[test]
fn secrets_never_appear_in_settings_errors_debug_output_or_config_listing() {
    let command =
        <ServiceSettings as clap::Args>::augment_args(clap::Command::new("")).no_binary_name(true);
    for mark in ' '..='~' {
        let secret = format!("hush{mark}cret");
        let encoded: String = secret.bytes().map(|byte| format!("%{byte:02X}")).collect();
        for (variable, value) in [
            (
                "DATABASE_URL",
                format!("mysql://me:{secret}@localhost/stock"),
            ),
            (
                "DATABASE_URL",
                format!("mysql://me:{encoded}@localhost/stock"),
            ),
            (
                "DATABASE_URL",
                format!("postgres://me:{secret}@localhost/stock"),
            ),
            (
                "DATABASE_URL",
                format!("mysql://me@localhost/stock?password={secret}"),
            ),
            (
                "DATABASE_URL",
                format!("mysql://me:{}", secret.replace('@', "")),
            ),
            ("DATABASE_PASSWORD", secret.clone()),
            (
                "REDLOCK_NODES",
                format!("redis://:{secret}@a,redis://me:{encoded}@b"),
            ),
            (
                "REDLOCK_NODES",
                format!("redis://:{secret}@a,,unix:///b?pass={secret}"),
            ),
            ("REDIS_HOST", format!("redis://:{secret}@h")),
            ("REDIS_PASSWORD", secret.clone()),
            ("STOCK_API_TOKEN", secret),
        ] {
            let understood = with(variable, &value)
                .map_or_else(|message| message, |settings| format!("{settings:?}"));
            let flag = variable
                .trim_prefix("STOCK_")
                .to_lowercase()
                .replace('_', "-");
            let shown = setting_values(
                &command
                    .clone()
                    .get_matches_from([format!("--{flag}={value}")]),
            );
            let said = format!("{understood} {shown:?}");
            assert!(
                !["hush", "cret", &encoded[..12]]
                    .iter()
                    .any(|part| said.contains(part)),
                "{value}: {said}"
            );
            let is_set = |shown: &SettingValue| {
                shown.variable == variable && shown.source == "flag" && shown.value.is_some()
            };
            assert!(shown.iter().any(is_set), "{shown:?}");
        }
    }
}

#[test]
fn binding_a_non_loopback_address_requires_a_long_enough_api_token() {
    let open = ("STOCK_BIND", "0.0.0.0:8080");
    let message = Settings::from_variables(&[open])
        .unwrap()
        .check_exposure()
        .unwrap_err()
        .to_string();
    for part in ["STOCK_BIND", "0.0.0.0:8080", "STOCK_API_TOKEN"] {
        assert!(message.contains(part), "{message}");
    }
    let guarded = |token| Settings::from_variables(&[open, ("STOCK_API_TOKEN", token)]).unwrap();
    assert!(guarded("sixteen-letters.").check_exposure().is_ok());
    let message = guarded("fifteen-letters")
        .check_exposure()
        .unwrap_err()
        .to_string();
    for part in ["STOCK_API_TOKEN", "15 characters", "needs at least 16"] {
        assert!(message.contains(part), "{message}");
    }
    assert!(!message.contains("fifteen"), "{message}");
    assert!(
        with("STOCK_BIND", "[::1]:1")
            .unwrap()
            .check_exposure()
            .is_ok()
    );
}
