//! An import says how many units it reads, adds and removes.

use crate::support::files::Shop;

#[tokio::test]
async fn a_dry_run_and_the_import_print_the_same_control_total_below_the_summary() {
    let huge = String::from_iter((0..2_049).map(|item| format!("S{item},,9007199254740991\n")));
    for (rows, flags, [listed, added, removed]) in [
        ("A,,12\nB,,1\nC,,5\nNEW,,4", "", [22_u128, 6, 6]),
        ("A,,12\nA,,12\nB,,", "", [12, 2, 0]),
        ("A,,12\nNEW,,4", "--create-only", [16, 4, 0]),
        ("A,,12", "--absent=zero --accept=absent", [12, 2, 9]),
        ("A,,12\nC,,2", "", [14, 2, 0]),
        ("A,,12\nC,,2", "--below-committed=zero", [14, 2, 2]),
        ("A,1,12\nA,2,3\nNEW,,4", "--add=n1", [19, 19, 0]),
        ("A,1,100\nA,2,5\nA,All,105", "--repeats=add", [210, 200, 0]),
        (&huge, "", [(2_049 << 53) - 2_049, (2_049 << 53) - 2_049, 0]),
    ] {
        let shop = Shop::sqlite();
        shop.apply("sku,qty\nA,10\nB,7\nC,5\n").await;
        let inventory = shop.inventory().await;
        inventory.order("42").lock([("C", 3)]).await.unwrap();
        inventory.close().await;

        let file = format!("sku,shelf,qty\n{rows}\n");
        let flags = Vec::from_iter(flags.split_whitespace());
        let right = format!(
            "control total: {listed} units in the file; the import adds {added} and removes {removed}"
        );
        for said in [
            shop.import(&file, &flags).await,
            shop.apply_with(&file, &flags).await,
        ] {
            let mut from_summary = said
                .out
                .lines()
                .skip_while(|line| !line.contains(" create") || line.starts_with("line"));
            assert_eq!(from_summary.nth(1), Some(&*right), "{said:#?}");
        }
    }
}

#[tokio::test]
async fn the_control_total_counts_only_what_this_run_reads_and_changes() {
    let shop = Shop::sqlite();
    for (file, flags, total) in [
        (
            "sku,expected,counted\nA,5,\nB,5,3\n",
            "",
            "8 units in the file; the import adds 8",
        ),
        (
            "sku,expected,counted\nA,5,\nB,3,4\n",
            "",
            "4 units in the file; the import adds 1",
        ),
        (
            "sku,qty\nA,1\n",
            "--add=n1",
            "1 unit in the file; the import adds 1",
        ),
        (
            "sku,qty\nA,1\nB,2\n",
            "--add=n1",
            "3 units in the file; the import adds 2",
        ),
        (
            "sku,qty\nA,9\nB,7\n",
            "--from-line=3",
            "7 units in this part of the file; the import adds 1",
        ),
    ] {
        let flags = Vec::from_iter(flags.split_whitespace());
        let said = shop.apply_with(file, &flags).await;
        said.is(0, &format!("control total: {total} and removes 0"));
    }
}
