//! A subtotal is rejected or gets a warning, and a row that only resembles one is counted.

use super::sums::sum;
use crate::support::files::{Said, Shop, levels};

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
    // Half of the labelled rows match, which shows that the others are subtotals too.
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
        (
            "A,0,,5\nA,0,,5\nA Result,0,,10\nB,0,,2\nTotaal,0,,12",
            "warning: line 4",
            "lines 4, 6",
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

/// Does what the messages about totals rows say, and returns the corrected file. A cell that a
/// message shows gets an apostrophe if it has the word `name`. Otherwise its row is deleted.
fn corrected(file: &str, said: &Said, name: &str) -> String {
    let mut rows = Vec::from_iter(file.lines().map(|row| format!("{row}\n")));
    for message in said.errors.lines() {
        assert!(message.contains("a totals row"), "{said:#?}");
        let cell = message.split('`').nth(3).unwrap();
        let (_, listed) = message.rsplit_once("line").unwrap();
        let listed = listed.split(':').next().unwrap().split([' ', ',', ')']);
        for line in listed.filter_map(|word| word.parse::<usize>().ok()) {
            let row = &mut rows[line - 1];
            if row.contains(name) {
                assert!(message.contains("apostrophe"), "{said:#?}");
                *row = row.replacen(cell, &format!("'{cell}"), 1);
            } else {
                row.clear();
            }
        }
    }
    rows.concat()
}

#[tokio::test]
async fn following_the_messages_about_subtotals_gives_the_right_stock_and_no_extra_item() {
    let shelves = "MUG,A,1,60\nMUG,A,2,40";
    let pivot = format!("{shelves}\nMUG,A Result,,100\nMUG,B,1,5\nMUG,B Result,,5");
    for (rows, start) in [
        (
            "MUG,Dim Sum,1,35\nMUG,Dim Sum (free),1,70",
            "warning: line 2, column `aisle`, value `Dim Sum`",
        ),
        (
            "MUG,Total,Dim Sum,35\nMUG,Total,Dim Sum,35\nMUG,Total,free,35",
            "invalid: line 2, column `shelf`, value `Dim Sum`",
        ),
        (
            &format!("{shelves}\nMUG,B,1,5\nMUG,Total,,105"),
            "invalid: line 5, column `aisle`, value `Total`",
        ),
        (&pivot, "warning: line 4"),
        (&format!("{pivot}\nMUG Result,,,105"), "warning: line 4"),
        (
            &format!("MUG,,,105\nMUG,A,,100\n{shelves}\nMUG,B,,5\nMUG,B,1,5"),
            "warning: line 2",
        ),
        (
            "MUG,A,1,100\nMUG,A,2,5\nMUG Сумма,,,105",
            "warning: line 4, column `sku`, value `MUG Сумма`",
        ),
        ("MUG,A,1,105\nMUG,A,2,0\nSoma MUG,,,105", "warning: line 4"),
    ] {
        let (shop, file) = (Shop::sqlite(), format!("sku,aisle,shelf,qty\n{rows}\n"));
        let said = shop.import(&file, &["--repeats=add"]).await;
        said.has_error(start, "a totals row");
        // The total of a table may show only once its subtotals are gone.
        let file = corrected(&file, &said, "Dim Sum");
        let said = shop.import(&file, &["--repeats=add"]).await;
        let file = corrected(&file, &said, "Dim Sum");
        shop.apply_with(&file, &["--repeats=add"]).await.is_clean();
        assert_eq!(shop.levels().await, levels(&[("MUG", 105)]), "{file}");
    }
}

#[tokio::test]
async fn subtotals_and_a_grand_total_in_an_unknown_language_get_a_warning_and_show_in_the_total() {
    let file = "sku,qty\nCAP,7\nCAP Итог,7\nMUG,100\nMUG,5\nMUG Итог,105\nОбщий итог,112\n";
    let said = Shop::sqlite().import(file, &["--add=7"]).await;
    said.has_error("warning: line 6", "delete all such rows")
        .has_messages(1)
        .is(
            0,
            "control total: 336 units in the file; the import adds 336 and removes 0",
        );
}

#[tokio::test]
async fn a_pivot_table_with_empty_cells_gets_messages_about_its_subtotals() {
    let file = "sku,shelf,qty\nMUG,,\n,A1,60\n,B2,40\nMUG Result,,100\n";
    let said = Shop::sqlite().import(file, &["--add=7"]).await;
    said.has_error("warning: line 5", "a totals row")
        .has_error("invalid: line 3", "if it is a subtotal");
    let file = "sku,location,qty\nMUG,,100\nMUG,1,60\nMUG,2,40\n";
    let said = Shop::sqlite().import(file, &["--add=7"]).await;
    said.has_error("invalid: line 2", "if it is a subtotal");
}

#[tokio::test]
async fn rows_that_only_resemble_subtotals_are_counted_in_silence() {
    for rows in [
        "MUG,A,1,60\nMUG,A,2,40\nMUG,B,,99\nMUG,C,,5",
        "MUG,A,1,4\nMUG,A,2,6\nMUG,B,,12\nMUG,C,,18",
        "MUG,A,1,10\nMUG,B,,10\nMUG,C,,10",
        "MUG,A,1,100\nMUG,A,2,5\nMUG XL,,,104",
        "MUG,A,1,100\nMUG,A,2,5\nMUG-XL,,,105",
        "MUG,A,1,5\nMUG,A,2,5\nMUG XL,A,3,5",
        "MUG,A,1,0\nMUG,A,2,0\nMUG XL,,,0",
        "MUG,A,1,5\nMUG XL,,,5",
        "A1,A,1,2\nA1,A,2,3\nA10,A,3,5",
    ] {
        let file = format!("sku,aisle,shelf,qty\n{rows}\n");
        let said = Shop::sqlite().import(file, &["--repeats=add"]).await;
        said.is_clean();
    }
}

#[tokio::test]
async fn a_label_marks_subtotals_only_if_it_has_the_sum_in_at_least_half_of_its_records() {
    let orders = "M,SPR27,24\nM,SUM27,24\nL,SPR27,6\nL,SUM27,120\nS,SPR27,9";
    let suppliers = "M,Acme,24\nM,Suma,24\nL,Acme,6\nL,Suma,120\nS,Acme,4\nS,Suma,5";
    for (rows, status, messages) in [
        (orders, 0, 0),
        (&orders.replace("27", "27 Été"), 0, 0),
        ("M,Acme,16\nM,Suma,2\nM,Suma,30\nL,A,126\nS,A,9", 0, 1),
        (suppliers, 0, 1),
        // The totals are invalid, and the supplier's rows get a warning.
        (&format!("{suppliers}\nM,Total,48\nL,Total,126"), 1, 2),
        // Each item has one shelf, and one was recounted.
        (
            "M,A,48\nM,Total,48\nL,A,126\nL,Total,126\nS,A,9\nS,Total,8",
            1,
            1,
        ),
        ("M,A,48\nM,小計1,48\nL,A,126\nS,A,9", 1, 1),
    ] {
        let (shop, file) = (Shop::sqlite(), format!("sku,po,qty\n{rows}\n"));
        let said = shop.apply_with(file, &["--add=n1", "--skip-invalid"]).await;
        assert_eq!(said.has_messages(messages).status, Some(status), "{rows}");
        let right = levels(&[("M", 48), ("L", 126), ("S", 9)]);
        assert_eq!(shop.levels().await, right, "{rows}");
    }
    // Items that are sold out show nothing about their label.
    let file = "sku,shelf,qty\nM,A,6\nM,Total,6\nL,A,0\nL,Total,0\nS,A,0\nS,Total,0\nX,Total,0\nY,Total,0\n";
    let said = Shop::sqlite().import(file, &["--repeats=add"]).await;
    said.has_error("invalid: line 3", "(3 rows");
}

#[tokio::test]
async fn a_label_is_a_name_if_other_items_have_it_in_all_their_rows() {
    let others = String::from_iter((0..200).map(|item| format!("S{item},Suma,3\n")));
    for (totals, status) in [("", 0), ("TEA,Total,48\nOATS,Total,126\n", 1)] {
        let rows = "TEA,Acme,24\nTEA,Suma,24\nOATS,Acme,6\nOATS,Suma,120";
        let (shop, file) = (
            Shop::sqlite(),
            format!("sku,supplier,qty\n{rows}\n{totals}{others}"),
        );
        let said = shop.apply_with(file, &["--add=n1", "--skip-invalid"]).await;
        let mut stored = shop.levels().await;
        stored.retain(|(sku, _), _| !sku.starts_with('S'));
        assert_eq!(stored, levels(&[("TEA", 48), ("OATS", 126)]), "{said:#?}");
        assert_eq!(said.status, Some(status));
    }
}

#[tokio::test]
async fn a_record_with_nothing_but_subtotals_is_counted_with_a_warning() {
    let file = "sku,shelf,qty\nM,A,6\nM,Total,6\nL,A,2\nL,Suma,2\nS,Total,4\nS,Suma,5\n";
    let shop = Shop::sqlite();
    let said = shop.apply_with(file, &["--add=n1", "--skip-invalid"]).await;
    said.has_error("invalid: line 3", "(2 rows: lines 3, 5")
        .has_error("warning: line 6", "(2 rows: lines 6, 7")
        .has_messages(2);
    assert_eq!(shop.levels().await, levels(&[("M", 6), ("L", 2), ("S", 9)]));
}
