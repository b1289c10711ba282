//! No output shows a password, with any characters.

use futures_util::{StreamExt as _, stream};

use crate::support::secrets::{ENDS, encoded, output_without_passwords};

/// The subcommands that use nodes.
const VERBS: [&[&str]; 4] = [
    &["run", "-r", "job", "--wait", "0", "--", "true"],
    &["inspect", "job"],
    &["release", "--force", "job"],
    &["preflight", "--verbose"],
];

/// A password without percent-encoding may be refused.
#[tokio::test]
async fn the_cli_never_prints_a_url_password_whatever_its_characters() {
    let passwords = (' '..='~').flat_map(|mark| {
        let password = ENDS.join(&mark.to_string());
        [encoded(&password), password]
    });
    let runs = passwords.enumerate().map(|(number, password)| async move {
        let url = format!("redis://me:{password}@127.0.0.1:1");
        let (verb, rest) = VERBS[number / 2 % VERBS.len()].split_at(1);
        let json = if number % 3 == 0 {
            &["--json"][..]
        } else {
            &[]
        };
        let text = match number % 5 {
            0 => {
                output_without_passwords(
                    &[verb, json, &["--nodes", &url], rest].concat(),
                    None,
                    &[64, 69],
                )
                .await
            }
            _ => {
                output_without_passwords(&[verb, json, rest].concat(), Some(&url), &[64, 69]).await
            }
        };
        assert!(
            text.contains("127.0.0.1:1") && !text.contains("me:"),
            "{url}: {text}"
        );
    });
    stream::iter(runs).buffer_unordered(4).collect::<()>().await;
}

#[tokio::test]
async fn a_usage_error_does_not_print_the_password_of_a_misplaced_url() {
    let password = ENDS.join("!");
    is_not_repeated(&format!("redis://me:{password}@127.0.0.1:1")).await;
    is_not_repeated(&format!("127.0.0.1:1,Password={password}")).await;
    is_not_repeated(&format!(
        "redis+sentinel://127.0.0.1:1/locks?sentinel_password={password}"
    ))
    .await;
}

async fn is_not_repeated(url: &str) {
    for args in [
        &["preflight", url][..],
        &["preflight", "--node", url],
        &["preflight", &format!("--node={url}")],
        &["preflight", &format!("--json={url}")],
        &["preflight", "--max-ttl", url],
        &["preflight", "--restart-guard", url],
        &["preflight", "--cacert", url],
        &["completions", url],
        &[url],
    ] {
        output_without_passwords(args, Some(url), &[64]).await;
    }
    output_without_passwords(&["run", "--help"], Some(url), &[0]).await;
}

#[tokio::test]
async fn a_private_key_passed_instead_of_its_file_path_is_not_printed() {
    let body = ENDS.join("+/") + "==";
    let lines = [
        "-----BEGIN PRIVATE KEY-----",
        &body,
        "-----END PRIVATE KEY-----",
    ];
    let pems = [
        lines.join("\n"),
        lines.join(" "),
        format!(" {}", lines.concat()),
    ];
    let file = env!("CARGO_MANIFEST_PATH");
    let mut cases = vec![("--key", body.clone()), ("--key", format!("--{body}"))];
    for option in ["--key", "--cert", "--cacert"] {
        cases.extend(pems.clone().map(|pem| (option, pem)));
    }
    for (option, value) in cases {
        let other: &[&str] = match option {
            "--key" => &["preflight", "--cert", file],
            "--cert" => &["preflight", "--key", file],
            _ => &["preflight", "--json"],
        };
        for given in [&[option, &value][..], &[&format!("{option}={value}")]] {
            let args = [other, given].concat();
            let text = output_without_passwords(&args, Some("rediss://127.0.0.1:1"), &[64]).await;
            assert!(text.contains(option), "{text}");
        }
    }
}

#[tokio::test]
async fn the_cli_never_prints_the_password_in_a_pasted_command_line_or_connection_string() {
    let mut texts = testkit::pasted_passwords("redis", &mut testkit::seeded_rng());
    let password = ENDS.concat();
    texts.extend([
        format!("-a{password}"),
        format!("redis://127.0.0.1;password={password}"),
        format!("redis://127.0.0.1\n{password}"),
        format!("redis+sentinel://127.0.0.1:1/locks '{password}'"),
        format!("redis+sentinel://127.0.0.1:1/locks -a a?{password}=1"),
        format!("unix:///nowhere -a {password}"),
        format!("unix:///nowhere -a a?{password}=1"),
        format!("unix:///nowhere password {password}"),
        format!("unix:///nowhere.sock password {password}"),
        format!("unix:/nowhere.sock\t{password}"),
        format!("redis://127.0.0.1:1 -a {}.invalid", ENDS.join("@")),
        format!("redis+cluster://127.0.0.1:1 -a {}.invalid", ENDS.join("@")),
    ]);
    for text in &texts {
        // The words can be part of a valid URL if they follow a socket or a service. After a port,
        // an `@` can turn them into a login.
        let (first_word, rest) = text.split_once(char::is_whitespace).unwrap_or_default();
        let may_be_login = first_word.ends_with("://127.0.0.1:1") && rest.contains('@');
        let may_be_valid = may_be_login || text.starts_with("unix") || text.contains("sentinel");
        let statuses: &[i32] = if may_be_valid { &[64, 69] } else { &[64] };
        output_without_passwords(&["preflight"], Some(text), statuses).await;
        output_without_passwords(&["preflight", "--nodes", text], None, statuses).await;
        output_without_passwords(&["preflight", text], None, &[64]).await;
    }
    // Here the parser repeats the argument in a tip.
    let flag = format!("--pass {password}");
    output_without_passwords(&["inspect", &flag], None, &[64]).await;
}

#[tokio::test]
async fn the_error_for_a_mistyped_url_shows_its_host() {
    for form in [
        "redis://db-7:6379/0 password PW",
        "redis://me:PW@db-7:6379/zero",
        "redis://me:PW==@db-7:port",
        "redis://db-7 :6379",
        "redi://me:PW@db-7",
        "redis//db-7:6379",
        "redis://a:1,rediss:/db-7?password=PW",
        "me:PW==@db-7:6379",
        "db-7:6380,password=PW",
    ] {
        let url = form.replace("PW", &ENDS.concat());
        let said = output_without_passwords(&["preflight"], Some(&url), &[64]).await;
        let shown = said.split('`').nth(1).unwrap();
        assert!(shown.contains("db-7"), "{url}: {said}");
    }
}
