//! What the releases offered, and the keys that they left on a node.

mod beside;

use std::path::Path;
use std::time::Duration;

use redlock::Redlock;
use releases::{Release, commands, locks};

fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_redlock"))
}

fn manager(urls: &[String]) -> Redlock {
    crate::support::unguarded().nodes(urls).build().unwrap()
}

#[tokio::test]
async fn commands_flags_defaults_and_variables_of_the_last_release_still_exist()
-> anyhow::Result<()> {
    Release::check_newest(async |release| commands::gone(release, "redlock", program()).await).await
}

#[tokio::test]
async fn the_cli_responds_to_the_keys_of_each_earlier_version_as_that_version_did()
-> anyhow::Result<()> {
    Release::check_all(async |release| locks::replay(release, program()).await).await
}

#[tokio::test]
async fn locks_of_earlier_versions_still_exclude_and_their_tokens_keep_growing()
-> anyhow::Result<()> {
    Release::check_all(async |release| {
        let node = locks::restore(release).await?;
        let redlock = manager(&[node.url()]);
        let writer = redlock.try_lock(locks::HELD).await;
        assert!(writer.unwrap_err().is_contended());
        let reader = redlock.lock_shared(locks::HELD).wait(Duration::ZERO).await;
        assert!(reader.unwrap_err().is_contended());
        assert!(redlock.lock(locks::FREE).await?.fence().get() > locks::AHEAD + 1);
        Ok(Vec::new())
    })
    .await
}

#[tokio::test]
async fn readers_and_a_waiting_writer_of_an_earlier_version_still_block_new_clients()
-> anyhow::Result<()> {
    let node = locks::restore(&Release::named("171aedf")).await?;
    let redlock = manager(&[node.url()]);
    let read = || redlock.lock_shared(locks::READ).wait(Duration::ZERO);
    assert!(read().await.unwrap_err().is_contended());

    let marks = node.keys("redlock:wanted:*").await;
    node.command(&["DEL", &marks[0]]).await?;
    read().await?.release().await?;
    let writer = redlock.try_lock(locks::READ).await;
    assert!(
        writer.unwrap_err().is_contended(),
        "the readers of the release stay"
    );
    Ok(())
}
