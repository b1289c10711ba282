//! No output shows a password, with any characters.

use futures_util::{StreamExt as _, stream};

use crate::support::cli::{output, stderr, stdout, unconfigured_command};
use crate::support::secrets::{ENDS, encoded, output_without_passwords};
use crate::support::unguarded;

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
            (text.contains("127.0.0.1:1") || text.contains("URL 1 of 1") || password.contains(' '))
                && !text.contains("me:"),
            "{url}: {text}"
        );
    });
    stream::iter(runs).buffer_unordered(4).collect::<()>().await;
}

#[tokio::test]
async fn a_usage_error_does_not_print_the_password_of_a_misplaced_url() {
    let password = ENDS.join("!");
    is_not_repeated(&format!("redis://me:{password}@127.0.0.1:1")).await;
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
            assert!(
                text.contains(option)
                    || text.contains("(argument 5)")
                    || text.contains("(argument 4)"),
                "{text}"
            );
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
    }
    // Here the parser repeats the argument in a tip.
    let flag = format!("--url redis://:{password}@host");
    output_without_passwords(&["inspect", &flag], None, &[64]).await;
}

#[tokio::test]
async fn a_secret_at_any_place_in_a_url_is_shown_only_as_a_host_or_path() {
    let forms = [
        "",
        "redis|:|//|me|:|pw|@|HOST|/|0|?|protocol|=|resp3",
        "rediss://|HOST|#|insecure",
        "redis://|:|pw|@|HOST|,|redis://|HOST|/1",
        "redis+cluster://|me|:|pw|@|HOST|,|HOST",
        "redis+sentinel://|:pw@|HOST|,|HOST|/|locks|/|0|?|sentinel_password|=|pw",
        "unix://|/nowhere|/|node.sock|?|user=|me|&|pass|=|pw",
    ];
    for url in testkit::urls_with_secret(&forms.repeat(3), &mut testkit::seeded_rng()) {
        let built = unguarded().nodes([&url.text]).build();
        let said = format!(
            "{built:?} {:?}",
            built.as_ref().err().map(ToString::to_string)
        );
        assert!(!url.is_leaked_by(&said, built.is_ok()), "{url:?}: {said}");
        if built.is_ok() && !url.may_connect {
            continue;
        }
        let flag = format!("--nodes={}", url.text);
        for (args, variable) in [
            (&["preflight", "--restart-guard", "off"][..], &*url.text),
            (&["inspect", "job", "--json", "--nodes", &url.text], ""),
            (&["run", "job", "--wait=0", &flag, "--", "true"], ""),
        ] {
            let mut command = unconfigured_command(args);
            command.env("REDLOCK_NODES", variable);
            let output = output(command).await;
            let said = stdout(&output) + &stderr(&output);
            assert!(!url.is_leaked_by(&said, built.is_ok()), "{url:?}: {said}");
        }
    }
}

#[tokio::test]
async fn the_error_for_an_invalid_url_names_its_variable_position_and_form() {
    for form in [
        "PW",
        "redis://me:PW@db-7:6379/zero",
        "redi://me:PW@db-7",
        "redis://db-7 PW",
    ] {
        let url = format!("redis://a,{},redis://b", form.replace("PW", &ENDS.concat()));
        let url = url.replace("redis://a,Q", "Q");
        let said = output_without_passwords(&["preflight"], Some(&url), &[64]).await;
        let position = if form == "PW" {
            "URL 1 of 2"
        } else {
            "URL 2 of 3"
        };
        for words in ["REDLOCK_NODES", position, "redis://"] {
            assert!(said.contains(words), "{url}: {said}");
        }
        assert!(!said.contains("db-7"), "{said}");
    }
}

#[tokio::test]
async fn a_usage_error_shows_an_ordinary_argument_and_numbers_a_hidden_one() {
    let url = format!("redis://:{}@host", ENDS.concat());
    for (args, words) in [
        (&["inspect", "order:1", "order:2"][..], "'order:2'"),
        (&["inspect", "--nodes", &url, "a b", "c=d"], "'c=***'"),
        (&["inspect", "job", &url], "'***' (argument 3)"),
    ] {
        let said = output_without_passwords(args, None, &[64]).await;
        assert!(said.contains(words), "{said}");
    }
}
