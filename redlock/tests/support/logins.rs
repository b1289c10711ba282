//! Follows the advice in the command's errors, as a new user would.

use testkit::RedisServer;

use crate::support::command;
use crate::support::secrets::{ENDS, output_without_passwords};

/// Runs a job with `nodes`, checks the exit status, and returns all output.
pub(crate) async fn run_job(nodes: &str, options: &[&str], status: i32) -> String {
    let run = "run job --wait 0 --restart-guard off --node-timeout 2s".split(' ');
    let args = [&run.collect::<Vec<_>>(), options, &["--", "true"]].concat();
    output_without_passwords(&args, Some(nodes), &[status]).await
}

/// Returns the word that follows `words` in `message`.
pub(crate) fn word_after<'a>(words: &str, message: &'a str) -> &'a str {
    let (_, rest) = message.split_once(words).expect(message);
    rest.split([' ', ',', ')', '\n']).next().unwrap()
}

/// Gives `server`, which `url` leads to, a password. Checks that each usual mistake in the login
/// gets advice that works.
pub(crate) async fn check_login_advice(server: &RedisServer, url: &str, options: &[&str]) {
    let password = ENDS.concat();
    command(server, &["CONFIG", "SET", "requirepass", &password]).await;
    let (scheme, rest) = url.split_once("://").unwrap();
    for login in ["", "PASSWORD@", "locks:PASSWORD@", "PASSWORD:locks@"] {
        let wrong = format!("{scheme}://{login}{rest}").replace("PASSWORD", &password);
        let error = run_job(&wrong, options, 69).await;
        let start = word_after("start the URL with ", &error).replace("PASSWORD", &password);
        run_job(&(start + rest), options, 0).await;
    }
}
