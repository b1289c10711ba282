//! What happens to a row depends neither on the order of its record's rows, nor on where a batch
//! ends.

use std::collections::{BTreeSet, HashMap};
use std::mem::discriminant;

use clap::Parser;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::*;
use crate::files::error::RowProblem;
use crate::files::export;
use crate::files::read::options::Options;
use crate::files::read::source::RereadableFile;
use crate::inventory::NewRecord;

const RECORDS: u64 = 300;

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    options: Options,
}

/// What an import has done to one record.
#[derive(Debug, Default, PartialEq, Eq)]
struct Effect {
    stock: Option<u64>,
    /// The causes of its messages, without their numbers.
    messages: BTreeSet<String>,
}

/// Two to four shelves, and sometimes a subtotal. A few variants are absent.
fn random_rows(variant: u64, rng: &mut StdRng) -> Vec<String> {
    let mut rows = Vec::new();
    if rng.random_ratio(1, 20) {
        return rows;
    }
    let mut sum = 0;
    for shelf in 0..rng.random_range(2..=4) {
        let choices = [
            "10", "10", "10", "10", "10", "10", "20", "20", "0", "", "4O",
        ];
        let units = choices.choose(rng).unwrap();
        sum += units.parse().unwrap_or(0);
        let [unavailable, committed] = [(); 2].map(|()| 2 * u8::from(rng.random_ratio(1, 10)));
        rows.push(format!(
            "{variant},{shelf},{units},{unavailable},{committed}"
        ));
    }
    if let Some(label) = ["Total", "Zwischensumme", ""].get(rng.random_range(0..9)) {
        rows.push(format!("{variant},{label},{sum},0,0"));
    }
    rows
}

/// Opens an inventory that has every other variant. An order holds three units of each.
async fn inventory_with_open_order(folder: &tempfile::TempDir) -> Inventory {
    let url = format!("sqlite:{}", folder.path().join("stock.db").display());
    let inventory = Inventory::builder(&url).open().await.unwrap();
    let variants = || (0..RECORDS).step_by(2);
    let record = |variant| NewRecord::new(format!("S{variant}"), 100).variant(variant);
    let records = Vec::from_iter(variants().map(record));
    inventory.create_all_without_limit(&records).await.unwrap();
    let skus = Vec::from_iter(variants().map(|variant| format!("S{variant}")));
    let lines = skus.iter().map(|sku| (&**sku, 3));
    inventory.order("1").lock(lines).await.unwrap();
    inventory
}

/// The stock in `stock export`, by variant and warehouse.
async fn exported_stocks(inventory: &Inventory) -> HashMap<String, u128> {
    let mut file = Vec::new();
    export(inventory, &mut file, |_| ()).await.unwrap();
    let stock = |row: &str| {
        let cells = Vec::from_iter(row.split(','));
        (cells[1..=2].join(","), cells[4].parse().unwrap())
    };
    let file = String::from_utf8(file).unwrap();
    file.lines().skip(1).map(stock).collect()
}

/// The units by which the records in `these` exceed those in `others`.
fn surplus(these: &HashMap<String, u128>, others: &HashMap<String, u128>) -> u128 {
    let of_record =
        |(key, stock): (&String, &u128)| stock.saturating_sub(*others.get(key).unwrap_or(&0));
    these.iter().map(of_record).sum()
}

fn open(text: &str, flags: &str) -> StockFile {
    let source = RereadableFile::copy_to_temp_file(text.as_bytes(), encoding_rs::UTF_8).unwrap();
    let options = Flags::parse_from(["import"].into_iter().chain(flags.split(' '))).options;
    StockFile::new(source, &options).unwrap()
}

/// Applies the valid rows in batches of this size. Checks that each row gets the verdict of the dry
/// run, and that both runs have the control total that the exports show. Returns all messages.
async fn apply_like_dry_run(
    inventory: &Inventory,
    text: &str,
    flags: &str,
    batch_size: usize,
) -> Vec<RowProblem> {
    let file = open(text, flags);
    let survey = FirstPassFindings::run(inventory, &file, 1, || ())
        .await
        .unwrap();
    let mut dry_run = Import::new(inventory, &file, &survey).unwrap();
    dry_run.batches.size = file.rows;
    let (mut planned, mut planned_total) = (Vec::new(), ControlTotal::default());
    while let Some(report) = dry_run.plan_next_batch().await.unwrap() {
        planned_total += report.control_total();
        planned.extend(report.outcomes);
    }
    let (before, mut total) = (exported_stocks(inventory).await, ControlTotal::default());
    let mut import = Import::new(inventory, &file, &survey).unwrap();
    import.batches.size = batch_size;
    let (mut outcomes, mut problems) = (Vec::new(), Vec::new());
    while let Some(mut report) = import.plan_next_batch().await.unwrap() {
        import.apply(&mut report).await.unwrap();
        total += report.control_total();
        outcomes.extend(report.outcomes);
    }
    let after = exported_stocks(inventory).await;
    let exported = ControlTotal {
        added: surplus(&after, &before),
        removed: surplus(&before, &after),
        ..planned_total
    };
    assert_eq!(
        [total, planned_total],
        [exported; 2],
        "{flags}, batches of {batch_size}"
    );
    assert_eq!(outcomes.len(), planned.len());
    for (outcome, planned) in outcomes.into_iter().zip(planned) {
        assert!(
            discriminant(&outcome) == discriminant(&planned),
            "{flags}, batches of {batch_size}: {outcome:?}, but the dry run has {planned:?}"
        );
        problems.extend(
            outcome
                .plan()
                .and_then(|plan| plan.shortage_warning(file.columns())),
        );
        if let RowOutcome::Invalid(problem) | RowOutcome::Refused(problem) = outcome {
            problems.push(problem);
        }
    }
    problems
}

/// Applies the valid rows, in batches of a random size. `records` has the rows of each variant.
async fn import(records: &[Vec<String>], flags: &str, rng: &mut StdRng) -> Vec<Effect> {
    let rows = records.concat().join("\n");
    let text = format!("variant_id,shelf,qty,Unavailable,Committed\n{rows}\n");
    let folder = tempfile::tempdir().unwrap();
    let inventory = inventory_with_open_order(&folder).await;
    let batch_size = 1 << rng.random_range(0..=10);
    let problems = apply_like_dry_run(&inventory, &text, flags, batch_size).await;
    let keys = Vec::from_iter((0..RECORDS).map(|variant| StockKey::new(variant, 0).unwrap()));
    let stored = inventory.stored_records(&keys).await.unwrap();
    let mut lines = 2..2;
    let effect = |(key, rows): (&StockKey, &Vec<String>)| {
        lines = lines.end..lines.end + rows.len() as u64;
        let own = problems
            .iter()
            .filter(|problem| lines.contains(&problem.line));
        Effect {
            stock: stored.get(key).map(|record| record.levels.stock()),
            messages: own
                .map(|problem| problem.cause.replace(char::is_numeric, ""))
                .collect(),
        }
    };
    keys.iter().zip(records).map(effect).collect()
}

#[tokio::test]
async fn shuffling_the_rows_of_each_record_changes_neither_the_stock_nor_the_kinds_of_messages() {
    let mut rng = testkit::seeded_rng();
    for flags in [
        "--repeats=add --absent=zero --below-committed=zero",
        "--repeats=add --accept=held-back",
        "--repeats=agree",
        "--accept=held-back",
        "--add=7 --accept=totals",
    ] {
        let records = Vec::from_iter((0..RECORDS).map(|variant| random_rows(variant, &mut rng)));
        let mut shuffled = records.clone();
        shuffled.iter_mut().for_each(|rows| rows.shuffle(&mut rng));
        let first = import(&records, flags, &mut rng).await;
        let second = import(&shuffled, flags, &mut rng).await;
        for (index, (first, second)) in first.iter().zip(&second).enumerate() {
            assert_eq!(
                first, second,
                "{flags}: {:?} and {:?}",
                records[index], shuffled[index]
            );
        }
        let is_changed = |effect: &Effect| effect.stock.is_some_and(|stock| stock != 100);
        let (changed, left): (Vec<_>, Vec<_>) = first.into_iter().partition(is_changed);
        let mut messages = changed.iter().flat_map(|effect| &effect.messages);
        assert_eq!(
            messages.find(|text| !text.contains("orders hold more")),
            None
        );
        assert!(!changed.is_empty() && left.iter().any(|effect| !effect.messages.is_empty()));
    }
}

#[tokio::test]
async fn a_row_keeps_its_verdict_after_an_earlier_batch_has_changed_its_item() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = inventory_with_open_order(&folder).await;
    for text in [
        "sku,shelf,On hand,Committed\nMUG,A,10,0\nMUG,B,20,2\n",
        "variant_id,warehouse,qty\n1,0,5\n1,1,5\n",
        "sku,variant_id,warehouse,qty\nCAP,1,0,5\nCAP,1,1,5\n",
    ] {
        apply_like_dry_run(&inventory, text, "--repeats=agree", 1).await;
    }
    for rows in [
        "CAP,,0,7,5\nCAP,,1,7,5",
        "HAT,,0,,5\nHAT,,0,7,",
        "PEN,3,0,,5\nINK,3,0,3,\nPEN,5,0,5,",
    ] {
        let text = format!("sku,variant_id,warehouse,product_id,qty\n{rows}\n");
        apply_like_dry_run(&inventory, &text, "--regroup", 1).await;
    }
}

#[tokio::test]
async fn a_repeated_list_does_not_bring_back_units_that_leave_after_its_first_pass() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = inventory_with_open_order(&folder).await;
    let file = open("sku,qty\nS0,100\n", "--repeats=agree");
    for _ in 0..2 {
        let survey = FirstPassFindings::run(&inventory, &file, 1, || ())
            .await
            .unwrap();
        let mut import = Import::new(&inventory, &file, &survey).unwrap();
        inventory.remove("S0", 1).await.unwrap();
        let mut report = import.plan_next_batch().await.unwrap().unwrap();
        import.apply(&mut report).await.unwrap();
        import.finish().await.unwrap();
    }
    assert_eq!(exported_stocks(&inventory).await["0,0"], 99);
}
