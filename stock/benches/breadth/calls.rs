//! The rows of the expensive routes, each of which is also a call of the library.
//!
//! A row makes its call many times, with other records or another cursor each time.

mod baseline;
mod http;
pub(crate) mod library;
mod open_orders;

use anyhow::ensure;
use clap::ValueEnum as _;

use crate::arguments::Call;
use crate::meter::{self, Cost};
use crate::shop::{Shop, scattered_variant, sku};

/// The size of a large page, a large basket, and a large creation.
const LARGE: u64 = 1_000;

/// The size of the other pages.
const USUAL: u64 = 100;

/// One call of a row.
#[derive(Debug, Clone, Copy)]
struct Step {
    call: Call,
    number: u64,
    records: u64,
}

impl Call {
    fn name(self) -> &'static str {
        match self {
            Self::List => "page of 1,000 records",
            Self::Prefix => "SKU prefix",
            Self::PrefixInWarehouse => "SKU prefix in a warehouse",
            Self::LowStock => "low stock",
            Self::LowStockInWarehouse => "low stock in a warehouse",
            Self::Levels => "levels of 100 SKUs",
            Self::Changes => "page of changes",
            Self::OpenOrders => "page of open orders",
            Self::Count => "count of one record",
            Self::Basket => "basket of 1,000 lines",
            Self::Create => "creation of 1,000 records",
        }
    }

    /// Each interface gets its own step numbers, so that every step changes something.
    fn steps(self, interface: Interface, records: u64) -> impl Iterator<Item = Step> {
        let count = match self {
            Self::Basket | Self::Create => 10,
            Self::List | Self::LowStock | Self::LowStockInWarehouse | Self::OpenOrders => 20,
            Self::Prefix | Self::PrefixInWarehouse | Self::Levels | Self::Changes => 100,
            Self::Count => 500,
        };
        let first = count * interface as u64;
        let step = move |number| Step {
            call: self,
            number,
            records,
        };
        (first..first + count).map(step)
    }
}

#[derive(Debug, Clone, Copy)]
enum Interface {
    Http,
    Library,
}

impl Step {
    /// The id after which a page of records or changes begins.
    fn cursor(self) -> u64 {
        self.number * LARGE % (self.records - LARGE)
    }

    fn prefix(self) -> String {
        format!("ART-{:X}", self.number % 16)
    }

    /// The SKUs that the call names.
    fn skus(self) -> Vec<String> {
        let count = match self.call {
            Call::Count => 1,
            Call::Levels => USUAL,
            _ => LARGE,
        };
        let numbers = self.number * count..(self.number + 1) * count;
        let variant = |number| match self.call {
            Call::Create => 1 << 50 | number,
            _ => scattered_variant(number, self.records),
        };
        numbers.map(variant).map(sku).collect()
    }

    /// The stock that a count finds.
    fn counted(self) -> u64 {
        5_000 + self.number
    }
}

pub(crate) async fn measure_all(shop: &mut Shop<'_>) -> anyhow::Result<()> {
    for &call in Call::value_variants() {
        for (interface, name) in [(Interface::Http, "HTTP"), (Interface::Library, "library")] {
            let row = format!("{}, {name}", call.name());
            if !shop.arguments.includes(&row) {
                continue;
            }
            if call == Call::OpenOrders {
                shop.run_on_both(open_orders::PLACE).await?;
            }
            measure(shop, &row, call, interface).await?;
            if call == Call::OpenOrders {
                shop.run_on_both(open_orders::REMOVE).await?;
            }
        }
    }
    Ok(())
}

async fn measure(
    shop: &mut Shop<'_>,
    row: &str,
    call: Call,
    interface: Interface,
) -> anyhow::Result<()> {
    let steps = Vec::from_iter(call.steps(interface, shop.records));
    let (cost, items) = match interface {
        Interface::Http => measure_routes(shop, &steps).await?,
        Interface::Library => measure_library(shop, call).await?,
    };
    let script = String::from_iter(
        steps
            .iter()
            .map(|step| baseline::script(*step, shop.engine)),
    );
    let mut rows = 0;
    let run = async || {
        let finished = shop.reference.run(&script).await?;
        rows = finished.output.lines().count();
        Ok(finished.cost)
    };
    let baseline = meter::measure(shop.reference.server(), run).await?;
    ensure!(
        items == rows,
        "{row} has read {items} items, and its baseline {rows}"
    );
    shop.record(row, cost, baseline).await
}

/// Also returns how many items were read.
async fn measure_routes(shop: &Shop<'_>, steps: &[Step]) -> anyhow::Result<(Cost, usize)> {
    let (service, agent) = (shop.serve().await?, ureq::agent());
    let mut items = 0;
    let send_all = async || {
        for step in steps {
            items += http::send(&agent, &service.url(), *step)?;
        }
        Ok(())
    };
    let work = async || meter::cost_to_process(service.id(), send_all).await;
    let cost = meter::measure(shop.subject.server(), work).await?;
    Ok((cost, items))
}

/// Runs the calls in a copy of this program, whose start is part of their cost.
async fn measure_library(shop: &Shop<'_>, call: Call) -> anyhow::Result<(Cost, usize)> {
    let call = call.to_possible_value().unwrap_or_default();
    let records = shop.records.to_string();
    let arguments = ["--bench", "--call", call.get_name(), "--records", &records];
    let mut command = shop.command_of(&std::env::current_exe()?, &arguments);
    let mut items = 0;
    let run = async || {
        let finished = meter::run(&mut command, "").await?;
        ensure!(finished.status.success(), finished.output);
        items = finished.output.trim().parse()?;
        Ok(finished.cost)
    };
    let cost = meter::measure(shop.subject.server(), run).await?;
    Ok((cost, items))
}
