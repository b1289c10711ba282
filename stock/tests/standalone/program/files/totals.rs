//! A row that sums up others is doubted, or skipped if it closes the file. A row that only
//! resembles one is counted.

use crate::support::files::{Shop, levels};

#[tokio::test]
async fn a_row_with_a_sign_of_totals_and_the_sum_of_other_rows_is_doubted() {
    let shelves = "MUG,A,1,60\nMUG,A,2,40";
    let pivot = format!("{shelves}\nMUG,A Result,,100\nMUG,B,1,5\nMUG,B Result,,5");
    for (rows, lines) in [
        (&*format!("{shelves}\nMUG,A,Total,100"), &[4][..]),
        ("MUG,A,Summe:,50\nMUG,A,1,60\nMUG,A,2,-10", &[2]),
        ("MUG,A,1,48\nMUG,A,小計1,48", &[3]),
        ("MUG,Total,1,6\nMUG,Total,2,4\nMUG,Total,Total,10", &[4]),
        ("MUG,A,Acme,24\nMUG,A,Suma,20\nMUG,A,Total,44", &[4]),
        (
            "MUG,A,1,6\nMUG,A,Subtotal,6\nMUG,A,3,5\nMUG,A,Subtotal,5\nMUG,A,Total,11",
            &[3, 5, 6],
        ),
        (&pivot, &[4, 6]),
        (&format!("{shelves}\nMUG,A,Total,100\nMUG,B,1,2"), &[4]),
        (&format!("Total général,,,100\n{shelves}"), &[2]),
        (
            "A,,,5\nB,,,7\nShirts Total,,,12\nC,,,1\nHats Total,,,1",
            &[4, 6],
        ),
        (
            &format!("MUG,,,105\nMUG,A,,100\n{shelves}\nMUG,B,,5\nMUG,B,1,5"),
            &[2, 3, 6],
        ),
        (
            "MUG,A,1,5\nMUG Total,,,5\nCAP,A,1,7\nSumme CAP,,,7",
            &[3, 5],
        ),
        (
            "CAP,A,1,7\nCAP Итог,,,7\nMUG,A,1,5\nОбщий итог,,,12",
            &[3, 5],
        ),
        (&format!("MUG Total,,,100\n{shelves}"), &[2]),
        (
            "A,,,6\nB,,,4\n合計1,,,10\nC,,,2\nD,,,1\nRazem,,,3\nE,,,1",
            &[4, 7],
        ),
    ] {
        let file = format!("sku,aisle,shelf,qty\n{rows}\n");
        let flags = ["--repeats=add", "--negative=zero"];
        let said = Shop::sqlite().import(&file, &flags).await;
        let message = said
            .errors
            .lines()
            .find(|line| line.contains("--accept totals"));
        let listed = message.expect(&file).rsplit_once("line").unwrap().1;
        let listed = listed.split(':').next().unwrap().split([' ', ',', ')']);
        let doubted = Vec::from_iter(listed.filter_map(|word| word.parse::<u64>().ok()));
        assert_eq!(
            (said.status, &*doubted),
            (Some(1), lines),
            "{file}: {said:#?}"
        );
    }
}

#[tokio::test]
async fn rows_that_only_resemble_subtotals_are_counted_in_silence() {
    for rows in [
        "MUG,A,1,60\nMUG,A,2,40\nMUG,B,,99\nMUG,C,,5",
        "MUG,A,1,4\nMUG,A,2,6\nMUG,B,,12\nMUG,C,,18",
        "MUG,A,1,10\nMUG,B,,10\nMUG,C,,10",
        "MUG,A,,5\nMUG,B,x,10\nMUG,C,,5",
        "MUG,A,,5\nMUG,B,x,3\nMUG,C,,8",
        "MUG,A,1,100\nMUG,A,2,5\nMUG XL,,,105",
        "MUG,A,1,60\nMUG,A,2,40\nMUG,A,'Total,100",
        "MUG,A,1,60\nMUG,A,Summer rack,60",
        "MUG,A,Total,60\nMUG,B,Total,60",
        "MUG,A,Total,0\nMUG,A,Shell,0",
        "MUG,Acme,1,6\nMUG,Suma,1,120",
        "MUG,Dim Sum,1,35\nMUG,Dim Sum (free),1,70",
        "MUG,SPR27,1,24\nMUG,SUM27,1,24",
        "MUG,A,1,5\nRazem,A,1,4\nSUM-1,A,1,3\nColgate Total,A,1,2",
    ] {
        let file = format!("sku,aisle,shelf,qty\n{rows}\n");
        let said = Shop::sqlite().import(file, &["--repeats=add"]).await;
        said.is_clean();
    }
}

#[tokio::test]
async fn a_last_row_with_a_word_for_totals_is_skipped_only_with_the_exact_sum() {
    let file = |last: &str| format!("title,sku,warehouse,qty\nMug,A,0,5\nPen,B,0,7\n{last}\n");
    for last in [
        ",Total,0,12",
        ",Grand total:,,12",
        ",ИТОГО,0,12",
        ",Razem,0,12",
        ",合計,0,12\nPrinted on Monday,,,",
        "Gesamtsumme,,,12",
        ",,Total,12",
    ] {
        let shop = Shop::migrated().await;
        let other_sum = shop.stops_at(&file(&last.replace("12", "13")), &[]).await;
        other_sum.has_error("invalid: line 4", "delete");
        let said = shop.apply(file(last)).await;
        assert!(said.is_clean().out.contains("1 total skipped"), "{said:#?}");
        assert_eq!(shop.levels().await, levels(&[("A", 5), ("B", 7)]));
    }
    let said = Shop::sqlite()
        .import("variant_id,qty\n1,4\nTotal,4\n", &[])
        .await;
    said.is_clean();
}

#[tokio::test]
async fn the_totals_of_a_count_sheet_are_checked_in_both_columns() {
    for (last, status) in [
        ("Razem,12,", 0),
        ("Total,12,4", 0),
        ("Total,,4", 0),
        ("Total,12,5", 1),
        ("Razem,13,", 1),
        ("CAP Total,7,", 1),
        (",,4,Colgate Total", 1),
    ] {
        let file = format!("sku,stock,counted,name\nMUG,5,4\nCAP,7,\n{last}\n");
        let said = Shop::sqlite().import(file, &[]).await;
        assert_eq!(said.status, Some(status), "{last}: {said:#?}");
        assert!(said.out.contains("\n2 to create"), "{last}: {said:#?}");
    }
}

#[tokio::test]
async fn a_subtotal_without_a_sku_or_a_warehouse_is_invalid() {
    for rows in [
        "A,1,6\n,,6\nB,1,2",
        "A,1,6\nA,,6\nB,1,2",
        "A,1,6\nA,Berlin Total,6\nB,1,2",
    ] {
        let said = Shop::sqlite()
            .import(format!("sku,location,qty\n{rows}\n"), &[])
            .await;
        said.has_error("invalid: line 3", "delete");
        assert!(!said.errors.contains("need a number"), "{said:#?}");
    }
}

#[tokio::test]
async fn skip_invalid_does_not_override_a_doubt_about_totals() {
    let rest = "B,A1,6,0\nB,B2,12,0\nB,Summe,19,0";
    for rows in [
        format!("A,A1,6,0\nA,B2,12,0\nA,Summe,18,0\n{rest}"),
        format!("A,A1,6,0\nA,B2,12,1\nA,Summe,18,1\n{rest}"),
        format!("{rest}\nTotal,,18,0"),
        format!("{rest}\n,Total,18,0"),
    ] {
        let file = format!("sku,source,qty,Damaged\n{rows}\n");
        let shop = Shop::migrated().await;
        for mode in ["--repeats=add", "--add=7"] {
            let said = shop.stops_at(&file, &[mode, "--skip-invalid"]).await;
            said.has_error("invalid: line", "--accept totals")
                .is(1, "nothing is applied: the whole file is in doubt");
        }
    }
}

#[tokio::test]
async fn skip_invalid_skips_subtotals_that_are_invalid_whatever_their_sum() {
    for label in ["Subtotal,", ",Total"] {
        let shop = Shop::sqlite();
        let file = format!("sku,name,qty\nA,,6\nB,,12\n{label},18\nC,,1\n");
        shop.apply_with(file, &["--skip-invalid"]).await;
        assert_eq!(
            shop.levels().await,
            levels(&[("A", 6), ("B", 12), ("C", 1)])
        );
    }
}

#[tokio::test]
async fn a_last_row_with_nothing_but_the_exact_sum_is_skipped() {
    let file = |last| format!("Name;SKU;Qty;Value\nTape;TAPE;5;10\nGlue;GLUE;12;36\n{last}\n");
    for (last, flags) in [
        (";;17;", &[][..]),
        (";;17;46", &[]),
        (";;17;", &["--repeats=add"]),
        (";;17;", &["--add=7"]),
    ] {
        let shop = Shop::migrated().await;
        let said = shop.apply_with(file(last), flags).await;
        assert!(said.is_clean().out.contains("1 total skipped"), "{said:#?}");
        assert_eq!(shop.levels().await, levels(&[("TAPE", 5), ("GLUE", 12)]));
    }
    for last in [";;18;", "Nails;;17;"] {
        let said = Shop::migrated().await.stops_at(&file(last), &[]).await;
        said.has_error("invalid: line 4", "no SKU").is(
            1,
            "nothing is applied: correct the invalid rows, or add --skip-invalid",
        );
    }
}

#[tokio::test]
async fn an_empty_cell_alone_makes_no_total_of_a_single_other_row() {
    for (rows, right) in [
        ("COAT,A1,,1\nCOAT,B4,clearance,1", 2),
        ("COAT,A1,,1\nCOAT,A2,,2\nCOAT,B4,sale,2\nCOAT,B5,sale,1", 6),
    ] {
        let shop = Shop::sqlite();
        let file = format!("sku,bin,note,qty\n{rows}\n");
        shop.apply_with(file, &["--repeats=add"]).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("COAT", right)]));
    }
}

#[tokio::test]
async fn a_doubt_about_totals_shows_the_cell_with_the_word() {
    for (row, cell) in [
        ("A,Summe,18", "column `source`, value `Summe`"),
        ("A Total,Sum,18", "column `sku`, value `A Total`"),
        ("A,,18", "column `sku`, value `A`"),
    ] {
        let file = format!("sku,source,qty\nA,A1,6\nA,B2,12\n{row}\n");
        let said = Shop::sqlite().import(file, &["--repeats=add"]).await;
        said.has_error(&format!("invalid: line 4, {cell}"), "--accept totals");
    }
}
