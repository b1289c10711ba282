//! The commands for CSV files. They run beside the instance.

use serde_json::{Value, json};

use super::{get, order};

/// `stock export`.
pub(super) fn export() -> Value {
    json!({"arguments": ["export"], "prints_csv": true})
}

fn import(file: &str, flags: &str) -> Value {
    let arguments: Vec<_> = ["import", "-"]
        .into_iter()
        .chain(flags.split_whitespace())
        .collect();
    json!({"arguments": arguments, "input": file})
}

/// Imports the release's own export with one count filled in, and files of other forms.
pub(super) fn changes(export_of_release: &str) -> Vec<Value> {
    let count = |row: &str| {
        let counted = if row.starts_with("cap,") { "12" } else { "" };
        format!("{row}{counted}\n")
    };
    let counted: String = export_of_release.lines().map(count).collect();
    let invalid = "sku;variant_id;stock\nFILED;22;7\nHALF;24;10.55\n";
    let tabs = "sku\tvariant_id\tstock\r\nSKIPPED\t25\t1\r\nWIDE\t26\t2\r\n";
    let german = "Artikel;variant_id;Lager;Bestand\nGRÜN;27;Köln;1 000\n";
    let columns = "--column sku=Artikel --column warehouse=Lager --column quantity=Bestand";
    vec![
        import(&counted, ""),
        get("/v1/stocks?sku=cap"),
        import(&counted, "--apply"),
        get("/v1/stocks?sku=cap"),
        // Refused, because the stock is not 14 any more.
        import("sku,stock,counted\ncap,14,11\n", "--apply"),
        import(invalid, "--apply"),
        get("/v1/stocks?sku=FILED"),
        import(invalid, "--apply --skip-invalid"),
        import(tabs, "--apply --from-line 3"),
        import(german, &format!("--apply {columns} --warehouse Köln=3")),
        import(german, "--encoding none"),
        import("sku,product_id,stock\nFILED,70,7\n", "--apply"),
        import("sku,product_id\nFILED,70\n", "--apply --regroup"),
        import("sku,warehouse,stock\nFILED,1,4\n", "--apply"),
        order("filed-lock", "22/0/lock", 2, "filed"),
        import("sku,stock\nFILED,0\n", "--apply"),
        import("sku,stock\nFILED,0\n", "--apply --below-committed zero"),
        export(),
    ]
}
