//! Plays a transcript against the program. `tests/README.md` describes the format.

mod request;
pub(crate) mod shop;
mod step;

use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use testkit::{PATIENCE, is_like};

use self::request::Requests;
use self::shop::{Setup, Shop};
use self::step::Step;

/// What a step should have got, and what it got.
struct Mismatch {
    expected: String,
    real: String,
}

/// Plays a file of this crate.
pub(crate) async fn play_file(path: &str, setup: Setup) {
    let text = std::fs::read_to_string(path).unwrap();
    if let Err(failure) = play(&format!("stock/{path}"), &text, setup).await {
        panic!("{failure}");
    }
}

/// Plays the steps, and describes the first one that fails.
pub(crate) async fn play(file: &str, text: &str, setup: Setup) -> Result<(), String> {
    let mut player = Player {
        shop: Shop::open(setup).await,
        requests: Requests::new(setup),
    };
    let end = Step {
        line: text.lines().count(),
        head: "new shop".to_owned(),
        rest: Vec::new(),
    };
    let mut steps = step::parse(text).into_iter().chain([end]).peekable();
    while let Some(Step { line, head, rest }) = steps.next() {
        println!("{line}: {head:.200}");
        let place = format!("{file}:{line}: {head:.200}");
        match AssertUnwindSafe(player.step(&head, &rest))
            .catch_unwind()
            .await
        {
            Ok(Ok(())) => {}
            Ok(Err(Mismatch { expected, real })) => {
                return Err(format!("{place}\nexpected: {expected}\n     got: {real}"));
            }
            Err(_) => return Err(format!("{place}\ncannot be played; see the panic above")),
        }
        if head == "new shop" && steps.peek().is_some() {
            player.shop = Shop::open(setup).await;
        }
    }
    Ok(())
}

struct Player {
    shop: Shop,
    requests: Requests,
}

impl Player {
    async fn step(&mut self, head: &str, rest: &[String]) -> Result<(), Mismatch> {
        let (word, argument) = head.split_once(' ').unwrap_or((head, ""));
        match word {
            "GET" | "POST" | "PUT" => self.requests.check(&mut self.shop, head, rest).await,
            "until" => self.until(argument, rest).await,
            "$" => self.command(argument, rest),
            "file" => {
                let lines = String::from_iter(rest.iter().map(|line| format!("{line}\n")));
                std::fs::write(self.shop.shell.path(argument), lines).unwrap();
                Ok(())
            }
            _ => self.directive(&format!("{head} {}", rest.join(" "))).await,
        }
    }

    async fn directive(&mut self, text: &str) -> Result<(), Mismatch> {
        let (action, expected) = split_at_arrow(text);
        let real = match action.split_once(' ').unwrap_or((action, "")) {
            ("sql", statement) => self.shop.query(statement).await,
            ("levels", "") => self.shop.levels().await,
            ("expire", holds) => {
                let (order, condition) = holds.split_once(" where ").unwrap_or((holds, "1"));
                self.shop.expire(order, condition).await;
                String::new()
            }
            ("new", "shop") => return self.command(&self.shop.final_check(), &[]),
            _ => panic!("unknown step; one that continues must be indented by two spaces"),
        };
        if is_like(&real, expected) {
            return Ok(());
        }
        let expected = expected.to_owned();
        Err(Mismatch { expected, real })
    }

    async fn until(&mut self, head: &str, rest: &[String]) -> Result<(), Mismatch> {
        let started = Instant::now();
        loop {
            let outcome = self.requests.check(&mut self.shop, head, rest).await;
            if outcome.is_ok() || started.elapsed() > PATIENCE {
                return outcome;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Standard output may have more lines than the transcript shows, but standard error may not.
    fn command(&mut self, head: &str, shown: &[String]) -> Result<(), Mismatch> {
        let (command, status) = split_at_arrow(head);
        let status = if status.is_empty() { "0" } else { status };
        let outcome = self.shop.shell.run(command);
        let real_status = outcome
            .status
            .map_or("none".to_owned(), |code| code.to_string());
        let real_errors = Vec::from_iter(outcome.errors.lines().map(|line| format!("! {line}")));
        let (errors, out): (Vec<_>, Vec<_>) = shown.iter().partition(|line| line.starts_with("! "));

        let mut real_out = outcome.out.lines();
        let has_out = out
            .iter()
            .all(|line| real_out.any(|real| is_like(real, line)));
        let mut pairs = real_errors.iter().zip(&errors);
        let has_errors =
            real_errors.len() == errors.len() && pairs.all(|(real, line)| is_like(real, line));
        if status == real_status && has_out && has_errors {
            return Ok(());
        }
        Err(Mismatch {
            expected: format!("status {status}\n{}", shown.join("\n")),
            real: format!(
                "status {real_status}\n{}{}",
                outcome.out,
                real_errors.join("\n")
            ),
        })
    }
}

/// Separates what a step does from what it expects.
fn split_at_arrow(text: &str) -> (&str, &str) {
    let (action, expected) = text.split_once("->").unwrap_or((text, ""));
    (action.trim(), expected.trim())
}
