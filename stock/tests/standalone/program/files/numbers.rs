//! Quantities with separators, signs and exponents.

use crate::support::files::{Said, Shop};

/// Plans the import of one column of quantities.
async fn plan(cells: &[&str], flags: &[&str]) -> Said {
    let rows = cells.iter().enumerate();
    let rows: String = rows.map(|(row, cell)| format!("S{row};{cell}\n")).collect();
    Shop::sqlite()
        .import(format!("sku;qty\n{rows}"), flags)
        .await
}

fn quantities(said: &Said) -> Vec<u64> {
    let words = said.out.lines().filter_map(|it| it.split_once(" with "));
    words.map(|(_, units)| units.parse().unwrap()).collect()
}

#[tokio::test]
async fn an_import_infers_the_decimal_mark_from_other_values_of_the_column() {
    let cases: [(&[&str], &[u64]); 6] = [
        (&["2.000", "0.000"], &[2, 0]),
        (&["2.000", "1500.000"], &[2, 1_500]),
        (&["2.000", "3,00"], &[2_000, 3]),
        (&["1,200", "4.0"], &[1_200, 4]),
        (&["1,200", "1,000,000"], &[1_200, 1_000_000]),
        (&["2,000", "1.200,000"], &[2, 1_200]),
    ];
    for (cells, right) in cases {
        assert_eq!(quantities(plan(cells, &[]).await.is_clean()), right);
    }
}

#[tokio::test]
async fn an_import_with_an_ambiguous_decimal_mark_needs_the_decimal_flag() {
    for cells in [&["1,000", "7"][..], &["1.000", "2.0", "3,0"]] {
        let said = plan(cells, &[]).await;
        said.has_error("invalid: line 2", "--decimal point or --decimal comma");
    }
    let other_column = "sku;qty;price\nA;1.000;2.50\n";
    let said = Shop::sqlite().import(other_column, &[]).await;
    said.has_error("invalid: line 2", "--decimal");

    let cells = ["1,000", "2.000"];
    let point = plan(&cells, &["--decimal", "point"]).await;
    assert_eq!(quantities(point.is_clean()), [1_000, 2]);
    let comma = plan(&cells, &["--decimal", "comma"]).await;
    assert_eq!(quantities(comma.is_clean()), [1, 2_000]);
    let wrong = plan(&["2.000", "0.000"], &["--decimal", "comma"]).await;
    wrong.has_error("invalid: line 3", "decimal mark does not match");
}

#[tokio::test]
async fn an_import_reads_scientific_notation_and_rejects_rounded_values() {
    let exact = plan(&["1E+00", "1.2E+01", "1.500000e+03", "0E-10"], &[]).await;
    assert_eq!(quantities(exact.is_clean()), [1, 12, 1_500, 0]);
    let said = plan(&["1.25E+01", "1.23E+05"], &[]).await;
    said.has_error("invalid: line 2", "not a whole number")
        .has_error("invalid: line 3", "may have rounded");
    let id = Shop::sqlite()
        .import("variant_id,qty\n1.2E+03,1\n", &[])
        .await;
    id.has_error("invalid: line 2", "may have rounded");
}

#[tokio::test]
async fn an_import_reads_negative_quantities_as_zero_only_with_the_negative_flag() {
    let cells = ["-2", "4", "−1.000", "(3)", "5-"];
    plan(&cells, &[])
        .await
        .has_error("invalid: line 2", "--negative zero reads it as 0 (4 rows")
        .has_messages(1);
    let said = plan(&cells, &["--negative", "zero"]).await;
    assert_eq!(quantities(said.is_clean()), [0, 4, 0, 0, 0]);

    let shop = Shop::sqlite();
    shop.apply("sku,stock\nA,3\n").await;
    let said = shop
        .import("sku,stock\nA,-2\n", &["--negative", "zero"])
        .await;
    said.is(0, "line 2: reset `A` in warehouse 0 from 3 to 0");
}

#[tokio::test]
async fn a_count_with_text_for_a_quantity_says_that_an_empty_cell_changes_nothing() {
    let shop = Shop::migrated().await;
    let hint = "an empty cell leaves the item unchanged";
    let said = shop.import("sku,qty\nTEA,-\n", &[]).await;
    said.has_error("invalid: line 2", hint);
    for (file, flags) in [
        ("sku,qty\nTEA,-\n", &["--add", "7"][..]),
        ("sku,qty,expected\nTEA,1,-\n", &[]),
    ] {
        let said = shop.import(file, flags).await;
        said.has_error("invalid: line 2", "expected digits");
        assert!(!said.errors.contains(hint), "{said:?}");
    }
}
