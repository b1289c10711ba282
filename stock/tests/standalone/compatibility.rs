//! What releases offered and stored, as far as SQLite can show it.

use std::path::Path;

use macro_rules_attribute::apply;
use releases::script::{change, create, get};
use releases::site::{Servers, Site};
use releases::{Release, commands, conversation};

use crate::support::program::STOCK;
use crate::support::releases::on_each_release;

fn stock() -> &'static Path {
    Path::new(STOCK)
}

#[tokio::test]
async fn commands_flags_defaults_and_variables_of_the_last_release_still_exist()
-> anyhow::Result<()> {
    // That default counted two shelves with 5 units each as 5. The changelog has the upgrade step.
    let changed = "the default of `stock import --repeats` is ``, and was `agree`";
    Release::check_newest(async |release| {
        let mut gone = commands::gone(release, "stock", stock()).await?;
        gone.retain(|difference| difference != changed);
        Ok(gone)
    })
    .await
}

#[tokio::test]
async fn routes_fields_and_names_in_the_last_releases_openapi_still_exist() -> anyhow::Result<()> {
    Release::check_newest(async |release| conversation::no_longer_described(release, stock()).await)
        .await
}

#[apply(on_each_release)]
async fn the_sqlite_file_opens_and_gives_the_same_responses(
    release: &Release,
) -> anyhow::Result<Vec<String>> {
    conversation::replay(release, Servers::None, stock()).await
}

#[apply(on_each_release)]
async fn the_backup_is_restored_and_gives_the_same_responses(
    release: &Release,
) -> anyhow::Result<Vec<String>> {
    assert!(conversation::has_backup(&Release::named("94fae6b")));
    if !conversation::has_backup(release) {
        return Ok(Vec::new());
    }
    conversation::replay_backup(release, stock()).await
}

#[tokio::test]
async fn creating_a_record_can_be_retried_after_its_log_entry_was_pruned() -> anyhow::Result<()> {
    // The log of 1/0 is pruned. It was created with 100 units of product 7.
    let site = Site::restore(Servers::None, &Release::named("171aedf")).await?;
    let instance = site.serve(stock(), &[]).await?;
    instance.expect(&change("more", "1/0/add", 5)).await?;
    let before = instance.expect(&get("/v1/stocks/1/0")).await?;
    for (request, status) in [
        (create("1/0", 7, 100), 200),
        (create("1/0", 7, 1), 200),
        (create("1/0", 8, 100), 409),
        // The log has the creation of 1/5, with 20 units.
        (create("1/5", 7, 20), 200),
        (create("1/5", 7, 21), 409),
    ] {
        assert_eq!(instance.ask(&request).await?["status"], status, "{request}");
    }
    assert_eq!(instance.expect(&get("/v1/stocks/1/0")).await?, before);
    Ok(())
}
