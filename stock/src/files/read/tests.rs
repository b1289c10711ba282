//! Files as people save them give the rows of the clean file, or a message with line and cause.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use super::file::StockFile;
use super::options::Options;
use super::reader::RowReader;
use super::rows::Row;
use super::source::RereadableFile;
use super::table::TextRowReader;

const FIXTURES: [(&str, &str); 6] = [
    ("export", include_str!("../../../tests/fixtures/export.csv")),
    (
        "magento",
        include_str!("../../../tests/fixtures/magento.csv"),
    ),
    ("medusa", include_str!("../../../tests/fixtures/medusa.csv")),
    (
        "shopify",
        include_str!("../../../tests/fixtures/shopify.csv"),
    ),
    (
        "vendure",
        include_str!("../../../tests/fixtures/vendure.csv"),
    ),
    (
        "woocommerce",
        include_str!("../../../tests/fixtures/woocommerce.csv"),
    ),
];

/// The rows with a quantity, or the first message.
fn read_as(
    bytes: &[u8],
    encoding: &'static Encoding,
    columns: &[&str],
) -> Result<Vec<Row>, String> {
    let mut warehouses = vec!["Main Street=0".parse().unwrap(), "Depot=2".parse().unwrap()];
    // Name the warehouses only for a file that mentions them. Remove zero bytes first, so that the
    // search also works in UTF-16.
    if !String::from_utf8_lossy(bytes)
        .replace('\0', "")
        .contains("Street")
    {
        warehouses.clear();
    }
    let options = Options {
        column: columns.iter().map(|text| text.parse().unwrap()).collect(),
        warehouse: warehouses,
        ..Options::default()
    };
    let source = RereadableFile::copy_to_temp_file(bytes, encoding);
    let file = source.and_then(|source| StockFile::new(source, &options));
    let file = file.map_err(|error| error.to_string())?;
    let (mut reader, mut rows) = (RowReader::new(&file).unwrap(), Vec::new());
    while let Some(entry) = reader.next_entry().map_err(|error| error.to_string())? {
        rows.extend(entry.content.map_err(|problem| problem.to_string())?);
    }
    Ok(rows)
}

fn read(bytes: impl AsRef<[u8]>) -> Result<Vec<Row>, String> {
    read_as(bytes.as_ref(), UTF_8, &[])
}

fn without_lines(rows: Result<Vec<Row>, String>) -> Result<Vec<Row>, String> {
    Ok(rows?
        .into_iter()
        .map(|row| Row { line: 0, ..row })
        .collect())
}

#[track_caller]
fn assert_says(outcome: Result<Vec<Row>, String>, start: &str, cause: &str) {
    let message = outcome.expect_err(cause);
    assert!(
        message.starts_with(start) && message.contains(cause),
        "{message}"
    );
}

/// Writes a fixture again, with other cells between other delimiters.
fn saved(fixture: &str, delimiter: &str, cell: impl Fn(&str) -> String) -> String {
    let source = RereadableFile::copy_to_temp_file(fixture.as_bytes(), UTF_8).unwrap();
    let (mut table, mut text) = (
        TextRowReader::new(&source, ',', None).unwrap(),
        String::new(),
    );
    while let Some(row) = table.next_row(None).unwrap() {
        let cells: Vec<_> = row.cells().into_iter().map(&cell).collect();
        text += &(cells.join(delimiter) + "\n");
    }
    text
}

fn quoted(cell: &str) -> String {
    format!("\"{}\"", cell.replace('"', "\"\""))
}

fn quoted_if_needed(cell: &str) -> String {
    if cell.contains([',', ';', '"', '\n']) {
        quoted(cell)
    } else {
        cell.into()
    }
}

/// The fixture with another spelling of its largest quantity.
fn with_quantity(fixture: &str, delimiter: &str, spelling: &str) -> String {
    saved(fixture, delimiter, |cell| {
        quoted_if_needed(if cell.starts_with("1200") {
            spelling
        } else {
            cell
        })
    })
}

fn forms(fixture: &str) -> Vec<String> {
    let (header, rows) = fixture.split_once('\n').unwrap();
    let mut forms = vec![
        fixture.trim_end().into(),
        format!("{fixture}\x1A"),
        format!("{}\n{rows}", header.to_uppercase()),
        format!("{header}\n\n  \n,,,\n{rows}\n,,,,\n\n"),
        format!("Stock of \"Shop\", 31.12.\nSKU list;all\n\n{fixture}"),
        format!("{header},\n{rows}"),
        format!("{fixture}\u{FEFF}{header}\n"),
    ];
    for delimiter in [",", ";", "\t", "|"] {
        forms.extend([
            saved(fixture, delimiter, quoted),
            saved(fixture, delimiter, |cell| {
                format!("  {}\u{A0} ", quoted(cell))
            }),
            saved(fixture, delimiter, |cell| quoted(&format!(" {cell} "))),
            format!("sep={delimiter}\n{}", saved(fixture, delimiter, quoted)),
        ]);
    }
    for spelling in [
        "1200",
        "1200.0",
        "1200,00",
        "1200.0000",
        "1 200",
        "1\u{A0}200,0",
    ] {
        forms.extend([",", ";", "\t"].map(|delimiter| with_quantity(fixture, delimiter, spelling)));
    }
    forms
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

/// The text in several encodings, each with the one to name. A byte order mark overrides that.
fn encodings(text: &str) -> [(Vec<u8>, &'static Encoding); 6] {
    let marked = format!("\u{FEFF}{text}");
    [
        (utf16(text, u16::to_le_bytes), UTF_16LE),
        (utf16(text, u16::to_be_bytes), UTF_16BE),
        (utf16(&marked, u16::to_le_bytes), UTF_8),
        (utf16(&marked, u16::to_be_bytes), UTF_8),
        (text.into(), UTF_8),
        (marked.into(), WINDOWS_1252),
    ]
}

#[test]
fn csv_import_reads_the_same_rows_in_any_encoding_delimiter_and_quoting() {
    for (name, fixture) in FIXTURES {
        let clean = without_lines(read(fixture));
        assert!(clean.as_ref().unwrap().len() >= 3, "{name}");
        for (index, form) in forms(fixture).iter().enumerate() {
            let text = form.replace('\n', ["\n", "\r\n", "\r", "\r\r\n"][index % 4]);
            for (bytes, encoding) in encodings(&text) {
                let rows = read_as(&bytes, encoding, &[]);
                assert_eq!(without_lines(rows), clean, "{name}: {text:?}");
            }
        }
        let windows = WINDOWS_1252.encode(fixture).0;
        assert_eq!(without_lines(read_as(&windows, WINDOWS_1252, &[])), clean);
    }
}

#[test]
fn csv_import_errors_name_the_line_and_the_cause_of_an_invalid_cell() {
    for (_, fixture) in FIXTURES {
        let line = format!("line {}", read(fixture).unwrap()[0].line);
        for (spelling, cause) in [
            ("10.55", "`10.55`: not a whole number"),
            ("-3", "`-3`: a negative number"),
            ("9007199254740992", "is outside 0 to"),
        ] {
            for delimiter in [",", ";", "\t"] {
                assert_says(
                    read(with_quantity(fixture, delimiter, spelling)),
                    &line,
                    cause,
                );
            }
        }
        let rounded = fixture.replace("MÜTZE-M", "4.00638E+12");
        assert_says(
            read(rounded),
            &line,
            "a spreadsheet has rounded this number",
        );
        assert_says(
            read(WINDOWS_1252.encode(fixture).0),
            &line,
            "--encoding windows-1252",
        );
    }
}

#[test]
fn csv_import_needs_the_encoding_only_for_the_cells_that_it_reads() {
    let saved = |text| WINDOWS_1252.encode(text).0;
    let unread = read(saved("sku,Größe,qty\nMUG,Café,5\nMÜSLI,,\n"));
    assert_eq!(unread.unwrap(), read("sku,qty\nMUG,5\n").unwrap());
    for (text, start) in [
        ("sku,qty\nMÜSLI,5", "line 2, column `sku`"),
        ("sku,qty\n=\"MÜSLI\",5", "line 2, column `sku`"),
        ("sku,qty\nMUG,1\u{A0}200", "line 2, column `qty`"),
        ("sku,location,qty\nMUG,Köln,5", "line 2, column `location`"),
        ("sku,Gezählt\nMUG,5", "line 1"),
    ] {
        assert_says(read(saved(text)), start, "--encoding windows-1252");
    }
    let unmarked = utf16("sku,qty\nMUG,5\n", u16::to_le_bytes);
    assert_says(read(unmarked), "line 1", "utf-16le");
}

#[test]
fn csv_line_numbers_count_blank_lines_and_line_breaks_inside_cells() {
    let text = "Title\n\nsku,note,stock\n\nA,\"two\nlines\",1\n,,\n\nB,,2\nC,,3";
    for end in ["\n", "\r\n", "\r"] {
        for (bytes, encoding) in encodings(&text.replace('\n', end)) {
            let rows = read_as(&bytes, encoding, &[]).unwrap();
            let lines: Vec<_> = rows.iter().map(|row| row.line).collect();
            assert_eq!(lines, [5, 9, 10], "{end:?}");
        }
    }
    let long = "x".repeat(20_000);
    let rows = read(format!(
        "sku,note,stock\r\nA,{long},1\r\nB,\"{long}\r\n\",2\r\nC,,3\r\n"
    ));
    let lines: Vec<_> = rows.unwrap().iter().map(|row| row.line).collect();
    assert_eq!(lines, [2, 3, 5]);
}

#[test]
fn malformed_csv_rows_are_rejected_with_their_line_and_cause() {
    for (rows, start, cause) in [
        ("\"B,2,\nC,3,\n", "line 3", "never closed"),
        ("\"B,2,\n\"C\",3,\n", "line 3", "never closed"),
        ("\"B\" large,2,\n", "line 3", "text follows it"),
        ("B,1,000,\n", "line 3", "expected 3 cells, found 4"),
        ("B\n", "line 3", "ends before the column `stock`"),
        (",2,\n", "line 3, column `sku`", "no SKU"),
        ("#REF!,1,\n", "line 3, column `sku`", "a formula error"),
        (
            "B\x1B[2J,1,\n",
            "line 3, column `sku`, value `B\\u{1b}[2J`",
            "control character",
        ),
    ] {
        assert_says(read(format!("sku,stock,note\nA,1,\n{rows}")), start, cause);
    }
    let rounded = read("variant_id;stock\n1,23457E+17;1\n");
    assert_says(rounded, "line 2, column `variant_id`", "rounded");
    assert_says(
        read("sku,warehouse,stock\nA,,1\n"),
        "line 2",
        "no warehouse",
    );
    assert_says(
        read("sku,stock\nA,1,200\n"),
        "line 2",
        "expected 2 cells, found 3",
    );
    assert_says(
        read("sku,stock,note\nA,1,200,\n"),
        "line 2",
        "expected 3 cells, found 4",
    );
    let endless = format!("sku,stock\n\"{}", "x".repeat(5 << 20));
    assert_says(read(endless), "line 2", "the row is longer than");
    let mut cut = utf16("\u{FEFF}sku,stock\nA,10", u16::to_le_bytes);
    cut.pop();
    assert_says(read(cut), "line 2", "bytes that cannot be read");
}

#[test]
fn workbooks_empty_files_and_unusable_csv_headers_are_rejected_with_the_cause() {
    assert_says(
        read(b"PK\x03\x04\x14\0"),
        "the file is a workbook",
        "save it as CSV",
    );
    assert_says(
        read(b"\xD0\xCF\x11\xE0\xA1"),
        "the file is an Excel workbook",
        "CSV",
    );
    assert_says(read(" \n\n"), "the file is empty", "");
    assert_says(read("A,1\nB,2\n"), "line 1: the header line", "`A`, `1`");
    assert_says(
        read("Stock list\nSKU;Bestand\nA;1\n"),
        "line 2",
        "--column quantity=",
    );
    assert_says(
        read("sku,stock,qty\nA,1,2\n"),
        "line 1",
        "both `stock` and `qty`",
    );
}

#[test]
fn explicit_column_mappings_override_the_detected_csv_columns() {
    let text = "Nr.;SKU;Location;Stock;Bestand\n7;A;shelf 3;1;2\n".as_bytes();
    let named = ["sku=nr", "quantity=BESTAND", "warehouse="];
    assert_eq!(read_as(text, UTF_8, &named), read("sku,stock\n7,2\n"));
    let missing = read_as(text, UTF_8, &["quantity=Menge"]);
    assert_says(missing, "line 1: there is no column `Menge`", "`Bestand`");
    let export = b"sku,stock,counted\nA,4,\n";
    assert_eq!(
        read_as(export, UTF_8, &["quantity=stock"]),
        read("sku,stock\nA,4\n")
    );
}

#[test]
fn csv_import_accepts_a_row_that_omits_its_empty_trailing_count_cell() {
    let whole = read("sku,stock,counted\nA,4,\nB,5,6\n").unwrap();
    assert_eq!(read("sku,stock,counted\nA,4\nB,5,6\n").unwrap(), whole);
}
