//! A record is set from all of its rows, or skipped, or gets a warning.

use crate::support::files::{Said, Shop, levels};

const WITHOUT_LINE_3: &str = "`B` in warehouse 0 is set without line 3";

/// Imports a file while `B` has 100 units. Checks that its row `A` is applied. Returns the output,
/// and the stock of `B`.
async fn sum(file: &str, flags: &str) -> (Said, u64) {
    let shop = Shop::sqlite();
    shop.apply("sku,variant_id,product_id,qty\nB,1,7,100\n")
        .await;
    let flags = ["--repeats", "add"]
        .into_iter()
        .chain(flags.split_whitespace());
    let said = shop.apply_with(file, &Vec::from_iter(flags)).await;
    let mut stored = shop.levels().await;
    let stock = stored.remove(&("B".to_owned(), 0)).unwrap();
    assert_eq!(stored, levels(&[("A", 1)]), "{file}: {said:#?}");
    (said, stock)
}

#[tokio::test]
async fn a_record_with_an_invalid_row_is_skipped_as_a_whole() {
    let far_apart = format!("sku,qty\nB,60\nB,4O\n{}A,1\nB,7\n", "X,\n".repeat(1_500));
    for (file, flags) in [
        ("sku,qty\nB,60\nB,4O\nA,1\n", ""),
        ("sku,qty\nB,60\nB,-3\nA,1\n", "--absent zero"),
        ("sku,qty\nB,60\nB,1,000\nA,1\n", ""),
        (
            "sku,warehouse,qty\nB,Main,60\nB,Mian,4\nA,Main,1\n",
            "--warehouse Main=0",
        ),
        ("sku,variant_id,qty\nB,,60\n,1,4O\nA,,1\n", ""),
        ("sku,product_id,qty\nB,7,60\nB,8,40\nA,,1\n", ""),
        (
            "sku,qty,reserved\nNEW,60,0\nNEW,40,2\nA,1,0\n",
            "--create-only",
        ),
        (&far_apart, ""),
    ] {
        let (said, stock) = sum(file, &format!("--skip-invalid {flags}")).await;
        assert_eq!((said.status, stock), (Some(1), 100), "{file}: {said:#?}");
        said.has_error("invalid: line 2", "the invalid line 3 may have more units");
    }
}

#[tokio::test]
async fn negative_rows_are_summed_before_the_sum_is_raised_to_zero() {
    for (rows, right) in [
        ("B,,5\nB,,-3", 2),
        ("B,,(3)\nB,,5", 2),
        ("B,,5\nB,,-8", 0),
        ("B,,-0.5", 0),
        ("B,103,50\nB,-3,-2", 48),
        ("B,103,50\nB,-3,", 47),
    ] {
        let file = format!("sku,expected,qty\n{rows}\nA,,1\n");
        let (said, stock) = sum(&file, "--negative zero").await;
        assert_eq!((said.status, stock), (Some(0), right), "{file}: {said:#?}");
    }
    for unreadable in ["-2.5", "-1.200"] {
        let file = format!("sku,qty\nB,5000\nB,{unreadable}\nA,1\n");
        let (said, stock) = sum(&file, "--negative zero --skip-invalid").await;
        said.has_error("invalid: line 2", "the negative number in line 3");
        assert_eq!(stock, 100);
    }
}

#[tokio::test]
async fn a_sum_that_leaves_out_a_row_without_a_quantity_gets_a_warning() {
    for (file, flags) in [
        ("sku,qty\nB,60\nB,\nA,1\nBLANK,\n", ""),
        ("sku,warehouse,qty\nB,0,60\nB,,\nA,0,1\n", ""),
        ("sku,product_id,qty\nB,7,60\nB,7,\nA,,1\n", "--regroup"),
        (
            "sku,stock,available_stock,counted\nB,100,100,60\nB,100,100,\nA,1,1,\n",
            "",
        ),
    ] {
        let (said, stock) = sum(file, flags).await;
        said.has_error("warning: line 2", WITHOUT_LINE_3);
        assert_eq!(
            said.errors.matches("is set without").count(),
            1,
            "{said:#?}"
        );
        assert_eq!((said.status, stock), (Some(0), 60), "{file}: {said:#?}");
    }
}

#[tokio::test]
async fn every_record_that_is_set_from_only_one_of_its_rows_is_named() {
    for (second, flag, advice) in [
        ("", "--repeats=add", "enter its units"),
        ("4O", "--skip-invalid", "use --repeats add"),
    ] {
        let rows = (0..25).map(|item| format!("S{item},60\nS{item},{second}\n"));
        let file = format!("sku,qty\n{}", String::from_iter(rows));
        let said = Shop::sqlite().import(file, &[flag]).await;
        for item in 0..25 {
            said.has_error(
                "warning",
                &format!("`S{item}` in warehouse 0 is set without"),
            );
        }
        said.has_error("warning: line 2,", advice);
    }
}

#[tokio::test]
async fn a_row_at_an_unmapped_location_does_not_keep_its_sku_from_being_absent() {
    let file = "sku,warehouse,qty\nB,Depot,4\nA,0,1\n";
    let (said, stock) = sum(file, "--skip-invalid --absent zero").await;
    assert_eq!(stock, 0, "{said:#?}");
}
