//! The keys of a Redis, as the commands that bring them back.

use anyhow::{Context, bail};
use testkit::{RedisServer, Reply};

/// Commands for Redis.
pub type Commands = Vec<Vec<String>>;

/// The keys that match a pattern. A key that expires gets `lifetime` milliseconds.
pub async fn dump(redis: &RedisServer, pattern: &str, lifetime: u64) -> anyhow::Result<Commands> {
    let mut keys = redis.keys(pattern).await;
    keys.sort();
    let mut commands = Commands::new();
    for key in &keys {
        let read = async |command: &str, rest: &[&str]| {
            anyhow::Ok(words(
                &redis.command(&[&[command, key], rest].concat()).await?,
            ))
        };
        let mut write = |command: &str, words: Vec<String>| {
            commands.push([vec![command.to_owned(), key.clone()], words].concat());
        };
        match read("TYPE", &[]).await?.concat().as_str() {
            "string" => write("SET", read("GET", &[]).await?),
            "hash" => write("HSET", read("HGETALL", &[]).await?),
            "set" => write("SADD", read("SMEMBERS", &[]).await?),
            "zset" => {
                let mut members = read("ZRANGE", &["0", "-1", "WITHSCORES"]).await?;
                members.reverse();
                write("ZADD", members);
            }
            "stream" => {
                let Reply::List(entries) = redis.command(&["XRANGE", key, "-", "+"]).await? else {
                    bail!("the stream {key} cannot be read");
                };
                entries.iter().for_each(|entry| write("XADD", words(entry)));
            }
            other => bail!("{key} is a {other}, which cannot be recorded"),
        }
        if redis.command(&["PTTL", key]).await?.int().context("PTTL")? > 0 {
            write("PEXPIRE", vec![lifetime.to_string()]);
        }
    }
    Ok(commands)
}

/// Sends the commands.
pub async fn restore(redis: &RedisServer, commands: &[Vec<String>]) -> anyhow::Result<()> {
    for command in commands {
        let words: Vec<_> = command.iter().map(String::as_str).collect();
        if let Reply::Error(error) = redis.command(&words).await? {
            bail!("{command:?}: {error}");
        }
    }
    Ok(())
}

/// All texts of an answer, in their order.
fn words(reply: &Reply) -> Vec<String> {
    match reply {
        Reply::List(replies) => replies.iter().flat_map(words).collect(),
        reply => reply.text().map(str::to_owned).into_iter().collect(),
    }
}
