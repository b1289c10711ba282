//! If the import doubts a file, it changes nothing, and its message leads to the right stock.

use std::collections::BTreeSet;

use futures_util::future::join_all;

use crate::support::files::Shop;

/// More rows than a batch has.
const FILLER_ROWS: usize = 1_001;

/// An input, and what becomes of it. In a file, ` / ` separates the lines. A stock is written as
/// `SKU=UNITS` or `SKU@WAREHOUSE=UNITS`.
#[derive(Clone, Copy, Default)]
struct Case {
    /// The rows of the shop's first list.
    stored: &'static str,
    /// If set, the file has been applied with these flags, and three mugs have been shipped since.
    earlier: Option<&'static str>,
    file: &'static str,
    /// A harmless row, in which `#` stands for a SKU.
    filler: &'static str,
    flags: &'static str,
    /// A part of the message.
    advice: &'static str,
    /// The file and the flags that follow the advice, if they differ.
    new_file: Option<&'static str>,
    new_flags: Option<&'static str>,
    right: &'static str,
    /// The name for `--accept`, and the stock that the import then stores, as version 0.1.11 did.
    accepted: Option<(&'static str, &'static str)>,
}

fn words(flags: &str) -> Vec<&str> {
    flags.split_whitespace().collect()
}

async fn stock(shop: &Shop) -> String {
    let levels = shop.levels().await.into_iter();
    let own = levels.filter(|((sku, _), _)| !sku.starts_with("FILLER"));
    let shown = own.map(|((sku, warehouse), units)| match warehouse {
        0 => format!("{sku}={units}"),
        _ => format!("{sku}@{warehouse}={units}"),
    });
    Vec::from_iter(shown).join(" ")
}

impl Case {
    /// The file, with so many harmless rows above and below its own.
    fn text(&self, file: &str, [above, below]: [usize; 2]) -> String {
        let filler = |number| self.filler.replace('#', &format!("FILLER{number}"));
        let mut lines = Vec::from_iter(file.split(" / ").map(str::to_owned));
        lines.splice(1..1, (0..above).map(filler));
        lines.extend((above..above + below).map(filler));
        lines.join("\n")
    }

    async fn shop(&self, file: &str) -> Shop {
        let shop = Shop::sqlite();
        let stored = format!("sku,qty / {}", self.stored).replace(" / ", "\n");
        shop.apply(stored).await.is_clean();
        if let Some(flags) = self.earlier {
            shop.apply_with(file, &words(flags)).await.is_clean();
            shop.ship("1", &[("MUG", 3)]).await;
        }
        shop
    }

    async fn check(self) {
        let flags = words(self.flags);
        for fillers in [[FILLER_ROWS, 0], [0, FILLER_ROWS]] {
            let file = self.text(self.file, fillers);
            let said = self.shop(&file).await.stops_at(&file, &flags).await;
            said.has_error("", self.advice).has_error("", "line ");
            let flag = said.errors.split_once("--accept ");
            let named = flag.and_then(|(_, rest)| rest.split_whitespace().next());
            assert_eq!(named, self.accepted.map(|(name, _)| name), "{said:#?}");
        }
        let file = self.text(self.file, [0, 0]);
        let shop = self.shop(&file).await;
        let corrected = self.text(self.new_file.unwrap_or(self.file), [0, 0]);
        let new_flags = words(self.new_flags.unwrap_or(self.flags));
        shop.apply_with(corrected, &new_flags).await.is_clean();
        assert_eq!(stock(&shop).await, self.right, "{file}");

        // Each name settles its own doubt, and no other.
        let shop = self.shop(&file).await;
        let is_own = |name: &String| self.accepted.is_some_and(|(own, _)| own == name);
        let others = names_of_doubts(&shop)
            .await
            .into_iter()
            .filter(|name| !is_own(name));
        let others = Vec::from_iter(others.map(|name| format!("--accept={name}"))).join(" ");
        shop.stops_at(&file, &[flags.clone(), words(&others)].concat())
            .await;
        if let Some((name, as_written)) = self.accepted {
            let flags = [&flags[..], &["--accept", name]].concat();
            let said = shop.apply_with(&file, &flags).await;
            let mut messages = said.errors.lines();
            let is_quiet = messages.all(|line| line.starts_with("warning: no row has a quantity"));
            assert!(said.status == Some(0) && is_quiet, "{said:#?}");
            assert_eq!(stock(&shop).await, as_written, "{file}");
        }
    }
}

/// The values that `--accept` takes.
async fn names_of_doubts(shop: &Shop) -> BTreeSet<String> {
    let said = shop.run(&["import", "-", "--accept", "all"]).await;
    let (_, names) = said
        .errors
        .split_once("[possible values: ")
        .expect(&said.errors);
    let (names, _) = names.split_once(']').unwrap();
    names.split(", ").map(str::to_owned).collect()
}

async fn check_all(cases: Vec<Case>) {
    join_all(cases.into_iter().map(Case::check)).await;
}

fn held_back() -> Vec<Case> {
    let case = Case {
        file: "sku,qty,Reserved Qty / MUG,10,4",
        filler: "#,0,0",
        advice: "--column available=qty",
        new_file: Some("sku,qty,Reserved Qty / MUG,6,4"),
        new_flags: Some("--column available=qty"),
        right: "MUG=6",
        accepted: Some(("held-back", "MUG=10")),
        ..Case::default()
    };
    vec![
        case,
        Case {
            stored: "MUG,1",
            file: "sku,qty,Damaged / MUG,10,4",
            flags: "--column quantity=qty",
            ..case
        },
        Case {
            stored: "MUG,0",
            file: "sku,qty,is_in_stock,counted / MUG,0,0,10",
            filler: "#,0,1,",
            advice: "--column available=counted",
            new_file: Some("sku,qty,is_in_stock,counted / MUG,0,1,6"),
            new_flags: None,
            ..case
        },
        Case {
            file: "sku,qty,Backorder / MUG,10,4",
            flags: "--add n1",
            new_flags: Some("--add n1 --column available=qty"),
            ..case
        },
    ]
}

fn totals() -> Vec<Case> {
    let case = Case {
        file: "sku,bin,qty / MUG,A,5 / MUG,B,3 / MUG,,8",
        filler: "#,A,0",
        flags: "--repeats add",
        advice: "delete all such rows",
        new_file: Some("sku,bin,qty / MUG,A,5 / MUG,B,3"),
        right: "MUG=8",
        accepted: Some(("totals", "MUG=16")),
        ..Case::default()
    };
    vec![
        case,
        Case {
            file: "sku,bin,qty / MUG,A,5 / MUG,B,3 / MUG Total,,8",
            accepted: Some(("totals", "MUG=8 MUG Total=8")),
            ..case
        },
        Case {
            file: "sku,warehouse,qty / MUG,1,5 / MUG,2,3 / MUG,,8",
            filler: "#,1,0",
            flags: "--warehouse 0",
            new_file: Some("sku,warehouse,qty / MUG,1,5 / MUG,2,3"),
            right: "MUG@1=5 MUG@2=3",
            accepted: Some(("totals", "MUG=8 MUG@1=5 MUG@2=3")),
            ..case
        },
    ]
}

fn new_skus() -> Vec<Case> {
    let case = Case {
        stored: "00123,9",
        file: "sku,qty / 123,5",
        filler: "#,0",
        advice: "differs from `00123`",
        new_file: Some("sku,qty / 00123,5"),
        right: "00123=5",
        accepted: Some(("new-skus", "00123=9 123=5")),
        ..Case::default()
    };
    let list = Case {
        stored: "",
        file: "sku,qty / \"TEE-S,TEE-M\",5",
        advice: "give each SKU a row",
        new_file: Some("sku,qty / TEE-S,2 / TEE-M,3"),
        right: "TEE-M=3 TEE-S=2",
        accepted: Some(("new-skus", "TEE-S,TEE-M=5")),
        ..case
    };
    vec![case, list]
}

fn absent() -> Vec<Case> {
    let case = Case {
        stored: "CAP,7 / MUG,5 / PEN,1",
        file: "sku,qty / MUG,4",
        filler: "#,",
        flags: "--absent zero",
        advice: "in warehouse 0 (2 of 3)",
        new_file: Some("sku,qty / MUG,4 / CAP,6"),
        right: "CAP=6 MUG=4 PEN=0",
        accepted: Some(("absent", "CAP=0 MUG=4 PEN=0")),
        ..Case::default()
    };
    vec![
        case,
        Case {
            file: "sku,qty / No data,0",
            advice: "in warehouse 0 (3 of 3)",
            accepted: Some(("absent", "CAP=0 MUG=0 No data=0 PEN=0")),
            ..case
        },
        Case {
            file: "sku,qty / Nothing to report,",
            advice: "no row has a quantity for warehouse 0",
            accepted: Some(("absent", "CAP=7 MUG=5 PEN=1")),
            ..case
        },
        Case {
            file: "sku,qty / MUG,4 / CAP,",
            advice: "enter its quantity",
            accepted: Some(("absent", "CAP=7 MUG=4 PEN=0")),
            ..case
        },
    ]
}

fn again() -> Vec<Case> {
    let list = Case {
        earlier: Some(""),
        file: "sku,qty / MUG,10",
        filler: "#,0",
        advice: "import a current list",
        new_file: Some("sku,qty / MUG,7"),
        right: "MUG=7",
        accepted: Some(("again", "MUG=10")),
        ..Case::default()
    };
    let delivery = Case {
        earlier: Some("--add n1"),
        flags: "--add n1 --warehouse 2",
        advice: "take the units back",
        new_file: None,
        new_flags: Some("--add n1"),
        accepted: Some(("again", "MUG=7 MUG@2=10")),
        ..list
    };
    vec![list, delivery]
}

fn short_rows() -> Vec<Case> {
    let case = Case {
        file: "sku,qty,price / CAP,7,3 / MUG,12",
        filler: "#,0,1",
        advice: "add the missing cells",
        new_file: Some("sku,qty,price / CAP,7,3 / MUG,125,2"),
        right: "CAP=7 MUG=125",
        accepted: Some(("short-rows", "CAP=7 MUG=12")),
        ..Case::default()
    };
    vec![case]
}

#[tokio::test]
async fn each_doubt_stops_the_import_until_the_file_is_corrected_or_the_doubt_is_accepted() {
    let cases = [
        held_back(),
        totals(),
        new_skus(),
        absent(),
        again(),
        short_rows(),
    ]
    .concat();
    let tested = cases.iter().map(|case| case.accepted.unwrap().0.to_owned());
    let names = names_of_doubts(&Shop::sqlite()).await;
    assert_eq!(BTreeSet::from_iter(tested), names);
    for name in names {
        let manual = include_str!("../../../../docs/files.md");
        assert!(manual.contains(&format!("\n| `{name}` | ")), "{name}");
    }
    check_all(cases).await;
}

#[tokio::test]
async fn a_file_with_an_unclear_column_stops_the_import_until_a_flag_explains_it() {
    let case = Case {
        stored: "MUG,10",
        filler: "#,0",
        ..Case::default()
    };
    check_all(vec![
        Case {
            file: "sku,Store,qty / MUG,Leeds,5 / CAP,York,3",
            filler: "#,Leeds,0",
            advice: "--column warehouse=Store, or ignore it with --column warehouse=",
            new_flags: Some("--column warehouse=Store --warehouse Leeds=0 --warehouse York=1"),
            right: "CAP@1=3 MUG=5",
            ..case
        },
        Case {
            file: "sku,Stock / MUG,12",
            flags: "--add n1",
            advice: "--column quantity=Stock",
            new_flags: Some("--add n1 --column quantity=Stock"),
            right: "MUG=22",
            ..case
        },
        Case {
            file: "sku,qty / MUG,+5 / CAP,-3",
            flags: "--negative zero --skip-invalid",
            advice: "use --add ID, and take any negative ones out with a `remove`",
            new_file: Some("sku,qty / MUG,+5"),
            new_flags: Some("--add n1"),
            right: "MUG=15",
            ..case
        },
        Case {
            file: "MUG,12 / CAP,6",
            flags: "--column sku=MUG --column quantity=12",
            advice: "add a header line above it",
            new_file: Some("sku,qty / MUG,12 / CAP,6"),
            new_flags: Some(""),
            right: "CAP=6 MUG=12",
            ..case
        },
        Case {
            file: "Article,03.02,04.02 / MUG,5,4",
            filler: "#,0,0",
            advice: "--column sku=HEADER --column quantity=HEADER",
            new_flags: Some("--column sku=Article --column quantity=04.02"),
            right: "MUG=4",
            ..case
        },
    ])
    .await;
}

#[tokio::test]
async fn an_unclear_row_stops_the_import_until_it_is_corrected_or_a_flag_explains_it() {
    let case = Case {
        stored: "MUG,10",
        file: "sku,bin,qty / MUG,A,5 / MUG,B,5",
        filler: "#,A,0",
        ..Case::default()
    };
    check_all(vec![
        Case {
            advice: "--repeats agree",
            new_flags: Some("--repeats agree"),
            right: "MUG=5",
            ..case
        },
        Case {
            file: "sku,bin,qty / MUG,A,5 / MUG,B,",
            flags: "--repeats add",
            advice: "enter its units, or 0",
            new_file: Some("sku,bin,qty / MUG,A,5 / MUG,B,0"),
            right: "MUG=5",
            ..case
        },
        Case {
            file: "sku,bin,qty / MUG,A,1.2E+03",
            advice: "format the column as plain numbers",
            new_file: Some("sku,bin,qty / MUG,A,1234"),
            right: "MUG=1234",
            ..case
        },
        Case {
            file: "sku,qty,title / MUG,5,\"Best mug / CAP,7,Cap / PEN,9,Pen 7\"",
            filler: "#,0,x",
            advice: "--quotes text",
            new_flags: Some("--quotes text"),
            right: "CAP=7 MUG=5 PEN=9",
            ..case
        },
        Case {
            file: "sku,warehouse,product_id,qty / MUG,1,7,5",
            filler: "#,0,,0",
            advice: "--regroup",
            new_flags: Some("--regroup"),
            right: "MUG=10 MUG@1=5",
            ..case
        },
    ])
    .await;
}

#[tokio::test]
async fn ordinary_files_and_those_that_only_resemble_a_doubtful_one_are_applied_in_silence() {
    let bigcommerce = "Item Type,Product Code/SKU,Track Inventory,Current Stock Level / \
        Product,KITE,by option,7 / SKU,KITE-RED,,7 / SKU,KITE-BLUE,,0 / Product,KEY,none,3 / \
        Product,KIT,by product,2 / SKU,KIT-RED,,0";
    let cases = [
        ("", "sku,qty,Reserved Qty,Damaged / MUG,10,0,", "", "MUG=10"),
        ("", "sku,qty,Reserved Qty / MUG,0,4", "", "MUG=0"),
        (
            "MUG,3",
            "sku,qty,Damaged / MUG,9,4",
            "--create-only",
            "MUG=3",
        ),
        ("", "sku,qty,Backorder / MUG,10,4", "", "MUG=10"),
        (
            "",
            "sku,qty,Backorders allowed? / MUG,10,1",
            "--add 7",
            "MUG=10",
        ),
        (
            "",
            "sku,bin,qty / MUG,A,5 / MUG,B,3 / MUG,C,8",
            "--repeats add",
            "MUG=16",
        ),
        (
            "",
            "sku,qty / MUG,5 / Colgate Total,5",
            "",
            "Colgate Total=5 MUG=5",
        ),
        (
            "",
            "sku,warehouse,qty / MUG,1,5 / MUG,,5",
            "--warehouse 0",
            "MUG=5 MUG@1=5",
        ),
        ("", "sku,qty / mug,1 / MUG,2", "", "MUG=2 mug=1"),
        ("MUG,1", "sku,qty / mug, / MUG2,2", "", "MUG=1 MUG2=2"),
        (
            "CAP,1 / MUG,1 / PEN,0",
            "sku,qty / MUG,2 / PEN,",
            "--absent zero",
            "CAP=0 MUG=2 PEN=0",
        ),
        ("CAP,1", "sku,qty / CAP, / MUG,2", "", "CAP=1 MUG=2"),
        (
            "",
            "sku,Store,qty / MUG,Leeds,5 / CAP,LEEDS,3",
            "",
            "CAP=3 MUG=5",
        ),
        (
            "",
            "sku,qty,Meta: location_completed / MUG,5,top / CAP,3,end",
            "",
            "CAP=3 MUG=5",
        ),
        (
            "",
            "sku,bin,qty / MUG,A,5 / MUG,A,5 / CAP,A,0 / CAP,B,0",
            "",
            "CAP=0 MUG=5",
        ),
        (
            "",
            "sku,bin,qty / MUG,A,5 / MUG,B,not stocked",
            "--repeats add",
            "MUG=5",
        ),
        (
            "",
            "sku,Variant Inventory Tracker,qty / MUG,,0 / CAP,shopify,0",
            "",
            "CAP=0",
        ),
        (
            "MUG,10",
            "sku,Variant Inventory Tracker,qty,counted / MUG,,10,0",
            "",
            "MUG=0",
        ),
        (
            "",
            "sku,Track Inventory,qty,counted / MUG,none,0,4",
            "",
            "MUG=4",
        ),
        ("", bigcommerce, "", "KIT=2 KITE-BLUE=0 KITE-RED=7"),
        (
            "MUG,2",
            "sku,qty,is_in_stock / MUG,5,0 / CAP,3,1",
            "",
            "CAP=3 MUG=0",
        ),
        ("", "sku,title,qty / MUG,\"Best\" mug,5", "", "MUG=5"),
        ("", "sku,qty,note / MUG,5 / ", "", "MUG=5"),
        (
            "MUG,1",
            "sku,variant_id,counted / CAP,123456789012345000,2",
            "",
            "CAP=2 MUG=1",
        ),
    ];
    let check = async |(stored, file, flags, right): (_, _, _, &str)| {
        let case = Case {
            stored,
            ..Case::default()
        };
        let (shop, file) = (case.shop("").await, case.text(file, [0, 0]));
        shop.apply_with(&file, &words(flags)).await.is_clean();
        assert_eq!(stock(&shop).await, right, "{file}");
    };
    join_all(cases.into_iter().map(check)).await;
}

#[tokio::test]
async fn skip_invalid_skips_all_rows_of_a_doubtful_record_but_not_a_doubt_about_the_file() {
    let cases = [
        ("MUG,A,5,0 / MUG,B,3,2", "--repeats add"),
        ("MUG,A,5,0 / MUG,B,5,2", "--repeats agree"),
        ("MUG,A,5,0 / MUG,B,3,2", "--add n1"),
        ("MUG,A,5,0 / MUG,B,,0", "--repeats add"),
        ("MUG,A,5,0 / MUG,B,4O,0", ""),
        ("MUG,A,5,0 / MUG,B,5,0", ""),
        ("MUG,A,5,0 / MUG,B,C,3,0", ""),
        // The real item must not be emptied as an absent one.
        ("mug,A,5,0", "--absent zero"),
    ];
    let check = async |(rows, flags): (&str, &str)| {
        let shop = Shop::sqlite();
        shop.apply("sku,qty\nMUG,10\nCAP,0\nPEN,1").await;
        let file = format!("sku,bin,qty,Damaged / {rows} / CAP,A,7,0 / PEN,A,1,0");
        let flags = [words(flags), vec!["--skip-invalid"]].concat();
        let said = shop.apply_with(file.replace(" / ", "\n"), &flags).await;
        let stock = stock(&shop).await;
        assert!(stock.starts_with("CAP=7 MUG=10 PEN="), "{file}: {stock}");
        assert_eq!(said.status, Some(3), "{file}");
    };
    join_all(cases.into_iter().map(check)).await;
    for case in [absent()[0], again()[0]] {
        let file = case.text(case.file, [0, 0]) + "\nNEW,1";
        let flags = [words(case.flags), vec!["--skip-invalid"]].concat();
        let said = case.shop(&file).await.stops_at(&file, &flags).await;
        said.is(1, "nothing is applied: the whole file is in doubt");
    }
}

#[tokio::test]
async fn a_delivery_never_creates_the_default_database() {
    let (shop, file) = (Shop::sqlite(), "sku,qty\nMUG,5\n");
    for flags in [&["--add=7"][..], &["--add=7", "--apply"]] {
        let said = shop.import(file, flags).await;
        said.has_error("stock: stock.db does not exist", "DATABASE_URL");
        assert!(said.status == Some(1) && !shop.folder.path().join("stock.db").exists());
    }
    let flags = ["--add=7", "--database-url=sqlite:stock.db"];
    shop.apply_with(file, &flags).await.is_clean();
    assert_eq!(stock(&shop).await, "MUG=5");
}

#[tokio::test]
async fn the_wrong_encoding_does_not_hide_a_doubt() {
    for (file, flags, advice) in [
        (
            "sku,Store,qty / MUG,Москва,5 / CAP,Казань,7",
            "",
            "--encoding",
        ),
        (
            "sku,qty,Reserved / MUG,5000,1\u{A0}200",
            "",
            "--accept held-back",
        ),
        ("sku,bin,qty / MUG,А-1,5 / MUG,Б-1,5", "", "--repeats add"),
        (
            "sku,bin,qty / MUG,A,5 / MUG,B,3 / MUG,ИТОГО,8",
            "--repeats add",
            "--accept totals",
        ),
    ] {
        let file = file.replace(" / ", "\n");
        let saved = encoding_rs::WINDOWS_1251.encode(&file).0;
        let said = Shop::sqlite().import(saved, &words(flags)).await;
        assert_eq!(said.has_error("", advice).status, Some(1));
    }
}
