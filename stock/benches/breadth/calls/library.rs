//! The calls through `Inventory`.

use std::time::Duration;

use stock::{Inventory, MAX_PAGE, OrderSelection, PageSize, Selection};

use super::{Call, Interface, Step};

/// Makes the calls of a row on the database at `DATABASE_URL`. Prints how many items they have
/// read.
pub(crate) async fn run(call: Call, records: u64) -> anyhow::Result<()> {
    let inventory = Inventory::builder(&std::env::var("DATABASE_URL")?)
        .open()
        .await?;
    let mut items = 0;
    for step in call.steps(Interface::Library, records) {
        items += make_call(&inventory, step).await?;
    }
    inventory.close().await;
    println!("{items}");
    Ok(())
}

async fn make_call(inventory: &Inventory, step: Step) -> Result<usize, stock::Error> {
    let search = async |selection: Selection| {
        let page = inventory
            .list(&selection, None, PageSize::default())
            .await?;
        Ok(page.items.len())
    };
    let lines = |units: u64| step.skus().into_iter().map(move |sku| (sku, units));
    match step.call {
        Call::List => {
            let (all, size) = (Selection::all(), PageSize::clamped(MAX_PAGE));
            let page = inventory.list(&all, Some(step.cursor()), size).await?;
            Ok(page.items.len())
        }
        Call::Prefix => search(Selection::sku_prefix(step.prefix())).await,
        Call::PrefixInWarehouse => search(Selection::sku_prefix(step.prefix()).warehouse(0)).await,
        Call::LowStock => search(Selection::available_below(5)).await,
        Call::LowStockInWarehouse => search(Selection::available_below(5).warehouse(0)).await,
        Call::Levels => Ok(inventory.levels(step.skus()).await?.len()),
        Call::Changes => {
            let cursor = step.cursor().to_string().parse()?;
            let page = inventory.changes(&cursor, Duration::ZERO).await?;
            Ok(page.items.len())
        }
        Call::OpenOrders => {
            let (paid, size) = (OrderSelection::reserved(), PageSize::default());
            Ok(inventory.open_orders(&paid, None, size).await?.items.len())
        }
        Call::Count => inventory
            .count(step.skus().concat(), step.counted())
            .await
            .map(|_| 0),
        Call::Basket => inventory.basket().add(lines(1)).await.map(|_| 0),
        Call::Create => inventory.create_all(lines(9)).await.map(|_| 0),
    }
}
