//! A record is set from all of its rows, or skipped.

use crate::support::files::{Said, Shop, levels};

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
        assert_eq!((said.status, stock), (Some(3), 100), "{file}: {said:#?}");
        said.has_error(
            "invalid: line 2",
            "the invalid line 3 may be about the same record",
        );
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
        said.has_error("invalid: line 3", "the negative number cannot be read");
        assert_eq!(stock, 100);
    }
}

#[tokio::test]
async fn a_record_is_skipped_if_a_row_of_its_sum_has_no_quantity() {
    for (file, flags) in [
        ("sku,qty\nB,60\nB,\nA,1\nBLANK,\n", ""),
        ("sku,variant_id,qty\nB,,60\n,1,InStock\nA,,1\n", ""),
        ("sku,product_id,qty\nB,7,60\nB,7,\nA,,1\n", "--regroup"),
        (
            "sku,stock,available_stock,counted\nB,100,100,60\nB,100,100,\nA,1,1,\n",
            "",
        ),
    ] {
        let (said, stock) = sum(file, &format!("--skip-invalid {flags}")).await;
        said.has_error("invalid: line 3", "enter its units, or 0")
            .has_messages(2);
        assert_eq!((said.status, stock), (Some(3), 100), "{file}: {said:#?}");
    }
}

#[tokio::test]
async fn a_row_at_an_unmapped_location_does_not_keep_its_sku_from_being_absent() {
    let file = "sku,warehouse,qty\nB,Depot,4\nA,0,1\n";
    let (said, stock) = sum(file, "--skip-invalid --absent zero --accept absent").await;
    assert_eq!(stock, 0, "{said:#?}");
}

#[tokio::test]
async fn a_sum_skips_the_record_above_a_row_without_a_sku() {
    for (rows, flag) in [
        ("B,1,60\n,2,40\n,3,5", "--repeats=add"),
        ("B,1,60\n,2,\n,3,40", "--repeats=add"),
        ("B,1,60\n,2,40", "--add=7"),
        ("B,1,30\nB,2,30\n,3,60", "--repeats=add"),
    ] {
        let file = format!("sku,shelf,qty\n{rows}\n");
        let shop = Shop::migrated().await;
        let said = shop.stops_at(&file, &["--skip-invalid", flag]).await;
        said.has_error("invalid: line 2", "may be about the same record");
    }
    let said = Shop::sqlite().import("sku,qty\nB,60\n,40\n", &[]).await;
    said.has_error("invalid: line 3", "fill in its SKU, even if the row above");
}

#[tokio::test]
async fn a_row_with_misplaced_cells_skips_only_the_variants_that_it_can_mean() {
    for (rows, is_skipped) in [
        ("variant_id,qty,note\n1,5,x\n7,1,red, large", false),
        ("variant_id,note,qty\n1,x,5\n7,1", false),
        ("variant_id,qty,note\n1,5,x\n7,1,red, large, wide", false),
        ("qty,variant_id,note\n5,1,x\n1,7,red, large", false),
        ("variant_id,qty,note\n1,5,x\n7,2,1,2,red", true),
        (
            "name,variant_id,qty,note\nx,1,5,x\nred, large, wide,1,2",
            true,
        ),
        ("variant_id,qty,note\n1,5,x\n1,2,red, large", true),
        ("variant_id,qty,note\n1,5,x\n,1,2,red", true),
        ("variant_id,qty,note\n1,5,x\n7,2,red,1,2,red", true),
        ("name,variant_id,qty\nx,1,5\nred, large,1,2", true),
        ("name,variant_id,qty\nx,1,5\n1,2", true),
    ] {
        let shop = Shop::sqlite();
        shop.apply("sku,variant_id,qty\nB,1,100\n").await;
        let said = shop
            .apply_with(format!("{rows}\n"), &["--repeats=add", "--skip-invalid"])
            .await;
        let right = if is_skipped { 100 } else { 5 };
        assert_eq!(
            shop.levels().await,
            levels(&[("B", right)]),
            "{rows}: {said:#?}"
        );
    }
}
