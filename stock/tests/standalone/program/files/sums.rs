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

#[tokio::test]
async fn a_subtotal_of_a_record_is_a_totals_row_and_weaker_signs_get_a_warning() {
    const INVALID: &str = "invalid: line 4";
    const WARNING: &str = "warning: line 4";
    for (rows, right, message) in [
        ("B,1,60\nB,2,40\nB,Total,100", 100, Some(INVALID)),
        ("B,1,60\nB,2,-10\nB,Summe:,50", 50, Some(INVALID)),
        (
            "B,1,6\nB,2,4\nB,Subtotal,10\nB,3,5\nB,Subtotal,5\nB,Total,15",
            15,
            Some(INVALID),
        ),
        ("B,1,60\nB,2,40\nB,Zwischensumme,100", 100, Some(INVALID)),
        ("B,1,58\nB,2,40\nB,Sous-total,100", 198, Some(WARNING)),
        ("B,1,60\nB,2,40\nB,,100", 200, Some(WARNING)),
        ("B,1,60\nB,2,0\nB,,60", 120, Some(WARNING)),
        ("B,1,60\nB,2,40\nB,3,100", 200, None),
        ("B,1,60\nB,2,40\nB,'Total,100", 200, None),
        ("B,1,60\nB,Summer rack,60", 120, None),
        ("B,Total,60\nB,Total,60", 120, None),
        ("B,Total,0\nB,Shell,0", 0, None),
    ] {
        let file = format!("sku,shelf,qty\n{rows}\nA,1,1\n");
        let (said, stock) = sum(&file, "--skip-invalid --negative zero").await;
        assert_eq!(stock, right, "{file}: {said:#?}");
        match message {
            Some(start) => said.has_error(start, "a totals row").has_messages(1),
            None => said.is_clean(),
        };
    }
    // One subtotal that matches shows that the other is one too.
    let file = "sku,shelf,qty\nB,Total,60\nB,1,60\nC,1,5\nC,Total,6\n";
    let shop = Shop::sqlite();
    let said = shop.apply_with(file, &["--add", "7"]).await;
    said.has_error("invalid: line 2", "a totals row");
    assert_eq!(shop.levels().await, levels(&[]));
    shop.apply_with(file, &["--add", "7", "--skip-invalid"])
        .await;
    assert_eq!(shop.levels().await, levels(&[("B", 60), ("C", 5)]));
}

#[tokio::test]
async fn every_subtotal_below_a_group_of_rows_gets_a_message() {
    for (rows, message, lines) in [
        (
            "A,0,,5\nC,0,,6\nC,0,,4\nC Total,0,,10\nD,0,,7\nSumme D,0,,7",
            "warning: line 5",
            "(2 rows: lines 5, 7",
        ),
        (
            "A,0,,6\nB,0,,4\n合計1,0,,10\nC,0,,2\nD,0,,1\n合計2,0,,3\n合計3,0,,13",
            "warning: line 4",
            "(3 rows: lines 4, 7",
        ),
        (
            "A,0,,6\nB,0,,4\n,,,10\nC,0,,2\nD,0,,1\n,,,3",
            "invalid: line 4",
            "(2 rows: lines 4, 7",
        ),
        ("C Total,0,,10\nC,0,,6\nC,0,,4", "warning: line 2", ""),
        ("A,1,,6\nA,2,,4\nB,Berlin Total,,10", "invalid: line 4", ""),
        ("B,1,,1\nA,1,,6\nA,2,,4\nA,,,10", "warning: line 5", ""),
        ("A,1,,6\nA,2,,4\nA,,Total,10", "warning: line 4", ""),
    ] {
        let file = format!("sku,warehouse,shelf,qty\n{rows}\n");
        let flags = ["--repeats=add", "--warehouse=0"];
        let said = Shop::sqlite().import(file, &flags).await;
        said.has_error(message, "a totals row")
            .has_error(message, lines)
            .has_messages(1);
    }
}

#[tokio::test]
async fn a_row_without_a_sku_names_the_item_above_it() {
    for (rows, flag) in [
        ("B,1,60\n,2,40\n,3,5", "--repeats=add"),
        ("B,1,60\n,2,\n,3,40", "--repeats=add"),
        ("B,1,60\n,2,40", "--repeats=agree"),
        ("B,1,60\n,2,40", "--add=7"),
        ("B,1,30\nB,2,30\n,3,60", "--repeats=add"),
    ] {
        let file = format!("sku,shelf,qty\n{rows}\n");
        let said = Shop::sqlite()
            .apply_with(file, &["--skip-invalid", flag])
            .await;
        said.has_error("warning: line", "may belong to `B`")
            .has_messages(2);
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
            .apply_with(rows, &["--repeats=add", "--skip-invalid"])
            .await;
        let right = if is_skipped { 100 } else { 5 };
        assert_eq!(
            shop.levels().await,
            levels(&[("B", right)]),
            "{rows}: {said:#?}"
        );
    }
}
