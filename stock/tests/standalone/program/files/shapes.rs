//! Files with unusual quotes, and with short rows.

use std::collections::BTreeMap;

use proptest::strategy::{Strategy as _, ValueTree as _};
use proptest::string::string_regex;
use proptest::test_runner::TestRunner;

use crate::support::files::{Shop, levels};

const RIGHT: [(&str, u64); 3] = [("A", 5), ("B", 7), ("C", 90)];

/// Three rows whose titles are not quoted, in this order of the columns.
fn unquoted(header: &str, titles: [&str; 3], delimiter: &str) -> String {
    let mut file = format!("{header}\n").replace(',', delimiter);
    for ((sku, units), title) in RIGHT.into_iter().zip(titles) {
        let row = header.replace(',', delimiter).replace("sku", sku);
        let row = row.replace("qty", &units.to_string());
        file += &(row.replace("title", title) + "\n");
    }
    file
}

const STRAY: [&str; 3] = ["\"Best mug", "Plate", "Monitor 27\""];

#[tokio::test]
async fn an_import_reads_stray_quotes_in_a_tab_separated_file_as_text() {
    for (header, titles) in [
        ("sku,title,qty", STRAY),
        ("title,sku,qty", STRAY),
        ("sku,qty,title", STRAY),
        ("sku,qty,title", ["\"", "\"", "x"]),
        ("sku,title,qty", ["\"Best\" mug", "\"Plate", "\"Cup\""]),
    ] {
        let shop = Shop::sqlite();
        let said = shop.apply(unquoted(header, titles, "\t")).await;
        said.is(0, "3 created, 0 reset, 0 unchanged").is_clean();
        assert_eq!(shop.levels().await, levels(&RIGHT), "{header}");
    }
}

#[tokio::test]
async fn the_quotes_flag_decides_how_a_quoted_cell_spanning_whole_rows_is_imported() {
    for delimiter in [",", ";", "|"] {
        let shop = Shop::sqlite();
        let file = unquoted("sku,title,qty", STRAY, delimiter);
        let said = shop.apply(&file).await;
        said.is(1, "0 to create, 0 to reset, 0 unchanged, 1 invalid")
            .has_error("invalid: line 2", "holds whole rows; add --quotes text");
        let said = shop.import(&file, &["--quotes", "csv"]).await;
        said.is(0, "line 2: create `A` in warehouse 0 with 90");
        shop.apply_with(file, &["--quotes", "text"])
            .await
            .is_clean();
        assert_eq!(shop.levels().await, levels(&RIGHT));
    }
}

#[tokio::test]
async fn an_import_reads_a_quoted_multiline_description_as_one_cell() {
    for file in [
        "sku,note,qty\nA,\"red, green\nblue, grey\",5\n",
        "sku,qty,note\nA,5,\"Colours:\nred, green, blue\"\n",
        "sku,qty,note\nA,5,\"Sizes:\n10,20,30\nWash by hand.\nDry flat.\"\n",
        "sku\tnote\tqty\nA\t\"one\ttwo\nthree\"\t5\n",
    ] {
        let said = Shop::sqlite().import(file, &[]).await;
        said.is(0, "line 2: create `A` in warehouse 0 with 5")
            .is(0, "1 to create, 0 to reset, 0 unchanged")
            .is_clean();
    }
}

#[tokio::test]
async fn an_import_accepts_unescaped_quotes_if_the_number_of_cells_fits() {
    let titles = [
        r#""Webcam, 1/2" sensor""#,
        r#""Webcam, 1/2\" sensor""#,
        r#""Pipe 1/2\", brass""#,
        r#""Monitor, 27"""#,
        r#""Best" mug"#,
        "\"<a href=\"x\">Mug</a>\nin two lines\"",
    ];
    let rows = titles.iter().enumerate();
    let rows = rows.map(|(row, title)| format!("S{row},{title},{row}\nT{row},\"a, b\",9\n"));
    let shop = Shop::sqlite();
    let said = shop
        .apply(format!("sku,title,qty\n{}", rows.collect::<String>()))
        .await;
    said.is(0, "12 created, 0 reset, 0 unchanged").is_clean();
    let levels = shop.levels().await;
    for row in 0..6 {
        assert_eq!(levels[&(format!("S{row}"), 0)], row);
        assert_eq!(levels[&(format!("T{row}"), 0)], 9);
    }
}

#[tokio::test]
async fn an_import_reads_random_files_written_by_the_csv_crate() {
    let title = string_regex(r#"[a ,;|"\\\n]{0,8}"#).unwrap();
    let sku = string_regex(r#"S[a,;|"\\]{0,4}"#).unwrap();
    let mut seeded = TestRunner::deterministic();
    for delimiter in *b",;\t|" {
        let mut builder = csv::WriterBuilder::new();
        let mut file = builder.delimiter(delimiter).from_writer(Vec::new());
        file.write_record(["title", "sku", "note", "qty"]).unwrap();
        let mut right = BTreeMap::new();
        for units in 0..300 {
            let [title, sku, note] =
                [&title, &sku, &title].map(|text| text.new_tree(&mut seeded).unwrap().current());
            let sku = format!("{sku}-{units}");
            file.write_record([&title, &sku, &note, &units.to_string()])
                .unwrap();
            right.insert((sku, 0), units);
        }
        let shop = Shop::sqlite();
        let said = shop
            .apply_with(file.into_inner().unwrap(), &["--accept=new-skus"])
            .await;
        said.is(0, "300 created, 0 reset, 0 unchanged").is_clean();
        assert_eq!(shop.levels().await, right);
    }
}

#[tokio::test]
async fn an_error_shows_the_header_line_even_if_a_cell_below_resembles_a_header() {
    for file in [
        "Item Number,Item Type,Qty 1\n1950,Inventory,4\n",
        "Store,Leeds,,\nItem Number,Inventory,,\nA,4,,\n",
        "Item Number;Type;Place;Qty 1\nA;Stock;Warehouse;4\n",
        "Report,Leeds\nItem Number,Stock,2026\nA,4,1\n",
        "Report,Leeds,Monday\nItem Number,Qty,2026\n1950,A,1\n",
    ] {
        let said = Shop::sqlite().import(file, &[]).await;
        said.has_error("stock: ", "The line has `Item Number`");
    }
}
