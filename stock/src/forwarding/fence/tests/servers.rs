//! Raising the fence on a real server, where a trigger makes the first attempts fail.

use testkit::SqlDatabase;

use crate::forwarding::fence::Fence;

const DEADLOCK: u16 = 1213;
const OTHER_ERROR: u16 = 1644;

#[tokio::test]
async fn raising_the_fence_gives_up_after_five_conflicts_or_at_any_other_error() {
    let database = SqlDatabase::shared().await.unwrap();
    let store = crate::store::open(&database.url().parse().unwrap())
        .await
        .unwrap();
    store.migrate().await.unwrap();
    // A rollback does not undo changes to this table.
    let counter = "CREATE TABLE attempts (id INT) ENGINE = MyISAM";
    database.query(counter).await.unwrap();
    for (error, failures, is_raised) in [
        (DEADLOCK, 4, true),
        (DEADLOCK, 5, false),
        (OTHER_ERROR, 1, false),
    ] {
        let trigger = format!(
            "DELETE FROM attempts; DROP TRIGGER IF EXISTS fault;
            CREATE TRIGGER fault BEFORE INSERT ON stock_facts FOR EACH ROW
            IF (SELECT COUNT(*) FROM attempts) < {failures} THEN
                INSERT INTO attempts VALUES (1);
                SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = {error};
            END IF"
        );
        database.query(&trigger).await.unwrap();
        let fence = Fence::default();
        fence.mark_in_doubt(0);
        let result = fence.raise_if_in_doubt(&store).await;
        assert_eq!(
            result.is_ok(),
            is_raised,
            "{failures} of {error}: {result:?}"
        );
        assert_eq!(fence.in_doubt.lock().is_none(), is_raised);
    }
}
