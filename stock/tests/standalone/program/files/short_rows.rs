//! Files that are cut off, and other rows that lack cells.

use futures_util::{StreamExt as _, stream};
use rand::RngExt as _;

use crate::support::files::{Shop, levels};

#[tokio::test]
async fn a_cut_off_file_changes_nothing_even_with_skip_invalid() {
    let shop = Shop::sqlite();
    let whole = "sku,qty,price\nBOLT,40,0.50\nPIN,9,0.10\nNUT,125,0.30\nWASHER,70,0.05\n";
    shop.apply(whole).await.is_clean();
    for end in [
        "NUT,12",
        "NUT,12\n",
        "NUT,",
        "NU",
        "NUT,\"12",
        "NUT,125,\"0.",
    ] {
        let file = format!("sku,qty,price\nBOLT,39,0.50\nPIN,9,0.10\n{end}");
        let said = shop
            .stops_at(&file, &["--absent=zero", "--skip-invalid"])
            .await;
        said.has_error("invalid: the file may be cut off", "line 4")
            .is(1, "nothing is applied: the whole file is in doubt");
    }
    let said = shop.stops_at("sku,qty,price\nBOLT,4", &[]).await;
    said.has_error("invalid: the file may be cut off", "line 2");
}

#[tokio::test]
async fn no_random_cut_of_a_list_stores_a_number_that_the_whole_list_lacks() {
    let mut rng = testkit::seeded_rng();
    let mut list = String::from("sku,name,qty,price\n");
    for item in 0..12 {
        let name = ["Nut", "\"Bolt, 6 mm\"", "\"Pin\n2,5 mm\"", ""][rng.random_range(0..4)];
        let units = rng.random_range(10..100_000);
        list += &format!("S-{item},{name},{units},0.30\n");
    }
    let shop = Shop::sqlite();
    shop.apply(&list).await.is_clean();
    let whole = shop.levels().await;
    assert_eq!(whole.len(), 12);

    let cuts = (0..200).map(|_| &list[..rng.random_range(1..list.len())]);
    let check = async |cut| {
        let shop = Shop::sqlite();
        shop.apply_with(cut, &["--skip-invalid"]).await;
        for (record, units) in shop.levels().await {
            assert_eq!(whole.get(&record), Some(&units), "{cut}");
        }
    };
    stream::iter(cuts).for_each_concurrent(4, check).await;
}

#[tokio::test]
async fn a_short_row_whose_quantity_may_be_a_price_is_invalid_wherever_it_stands() {
    for (rows, right) in [
        ("A,10,5\nB,b,20,7\n", &[("B", 20)][..]),
        (
            "A,a,10,5\nB,20,7\nC,30,9\nD,d,4,9\n",
            &[("A", 10), ("D", 4)],
        ),
    ] {
        let shop = Shop::sqlite();
        let file = format!("sku,name,qty,price\n{rows}");
        let said = shop.apply_with(file, &["--skip-invalid"]).await;
        said.has_error("invalid: ", "add the missing cells");
        assert_eq!(shop.levels().await, levels(right), "{rows}");
    }
}

#[tokio::test]
async fn rows_that_lack_cells_for_a_known_reason_are_imported() {
    for file in [
        "SKU,Stock,Attribut 1 Name,Attribut 2 Name\nA,5\nB,7,Farbe\nC,9,Farbe,Form",
        "SKU,Stock,Attribute 1 name\nA,5,Colour\nB,7\nC,9,Colour\n",
        "sku,qty,note\nA,5\nB,7\nC,9",
        "sku,qty,note\nA,5\nB,7\nC,9,reorder\n",
        "sku,qty,\nA,5,\nB,7,\nC,9\n",
        "sku,stock,counted\nA,4,5\nB,6,7\nC,9\n",
        "sku,qty,price\nA,5,1\nB,7,1\nC,9,1\nTotal,21",
    ] {
        let shop = Shop::sqlite();
        shop.apply(file).await.is_clean();
        let right = [("A", 5), ("B", 7), ("C", 9)];
        assert_eq!(shop.levels().await, levels(&right), "{file}");
    }
    let shop = Shop::sqlite();
    let footer = "sku,qty,price\nA,5,1\nPrinted on Monday\n";
    shop.apply_with(footer, &["--skip-invalid"]).await;
    assert_eq!(shop.levels().await, levels(&[("A", 5)]));
}
