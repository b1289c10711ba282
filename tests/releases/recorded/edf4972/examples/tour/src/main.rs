//! A tour of the lock in five acts: `cargo run -p tour`. It needs no server.
//!
//! Workers deposit into one account. A deposit reads the balance, takes some time, and writes the
//! balance plus one. If two deposits overlap, one of them is lost. So the balance shows whether the
//! lock has done its job.
//!
//! The lock is the real one, with its defaults. The nodes, the network and the time are simulated,
//! so each run is the same. The exit status is 1 if an act does not end as `main` expects.

mod account;
mod scene;

use std::time::Duration;

use redlock::{Guard, RestartGuard};
use tokio::time::sleep;
use tokio::{join, try_join};

use crate::account::{Account, Tokens};
use crate::scene::{Scene, SceneResult, Worker};

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const SECOND: Duration = Duration::from_secs(1);
const QUICK_WORK: Duration = Duration::from_millis(10);
const SLOW_WORK: Duration = Duration::from_secs(2);

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn main() -> Result {
    println!("Workers deposit into one account. Five lock nodes and the time are simulated.\n");

    println!("1. Three workers read and write the balance at the same time");
    let scene = Scene::new("no lock");
    no_lock(&scene.account).await;
    scene.end(SceneResult::Overwritten { lost: 200 })?;

    println!("2. The same, while two of the five nodes fail");
    let scene = Scene::new("with the lock");
    failing_nodes(&scene).await?;
    scene.end(SceneResult::Correct { deposits: 300 })?;

    println!("3. Worker A crashes while it holds a lease of 10 s");
    let scene = Scene::new("with the lock");
    crashed_holder(&scene).await?;
    scene.end(SceneResult::Correct { deposits: 1 })?;

    println!("4. Three nodes restart empty while A holds the lock");
    let scene = Scene::new("restart guard off").with_restart_guard(RestartGuard::Off);
    restarted_nodes(&scene).await?;
    scene.end(SceneResult::TwoHolders { lost: 1 })?;
    let scene = Scene::new("restart guard on");
    restarted_nodes(&scene).await?;
    scene.end(SceneResult::Correct { deposits: 2 })?;

    println!("5. A is paused for 15 s between its read and its write");
    let scene = Scene::new("token not checked");
    paused_holder(&scene).await?;
    scene.end(SceneResult::Overwritten { lost: 1 })?;
    let scene = Scene::new("token checked").with_tokens(Tokens::Checked);
    paused_holder(&scene).await?;
    scene.end(SceneResult::Correct { deposits: 2 })
}

/// Act 1. The workers read the same balance, and overwrite each other's deposits.
async fn no_lock(account: &Account) {
    let work = async || {
        for _ in 0..100 {
            let balance = account.read(None);
            sleep(QUICK_WORK).await;
            account.write(balance + 1, None);
        }
    };
    join!(work(), work(), work());
}

/// Act 2. A lock needs three of the five nodes, and does not wait for the other two.
async fn failing_nodes(scene: &Scene) -> Result {
    let [a, b, c] = [scene.worker(1)?, scene.worker(2)?, scene.worker(3)?];
    let work = async |worker: &Worker| -> Result {
        for _ in 0..100 {
            let guard = worker.redlock.lock("account").await?;
            deposit(scene, &guard, QUICK_WORK).await;
            guard.release().await?;
        }
        Ok(())
    };
    let fail = async {
        sleep(SECOND).await;
        scene.nodes[0].stop();
        for worker in [&a, &b, &c] {
            worker.cut_off_from(1);
        }
        scene.print_event("one node dies, and another hangs");
        Ok(())
    };
    try_join!(work(&a), work(&b), work(&c), fail)?;
    Ok(())
}

/// Act 3. A lock is a lease: it expires unless its holder renews it. So a dead holder blocks others
/// for one ttl at most.
async fn crashed_holder(scene: &Scene) -> Result {
    let [a, b] = [scene.worker(1)?, scene.worker(2)?];
    let guard_of_a = a.redlock.lock("account").await?;
    // Cut A off, because the nodes see a crash only as silence: no renewal, and no release.
    a.cut_off();
    deposit_of_b(scene, &b, &guard_of_a).await
}

/// Act 4. Three nodes forget A's lock, and three are a majority that can grant it again.
///
/// The restart guard, which is on by default, keeps a restarted node from voting until every older
/// lease has expired.
async fn restarted_nodes(scene: &Scene) -> Result {
    let [a, b] = [scene.worker(1)?, scene.worker(2)?];
    let guard_of_a = a.redlock.lock("account").await?;
    let restart_and_ask = async {
        sleep(SECOND).await;
        for node in &scene.nodes[..3] {
            let keep_data = false;
            node.stop();
            node.start(keep_data);
        }
        deposit_of_b(scene, &b, &guard_of_a).await
    };
    let (_, result_of_b) = join!(deposit(scene, &guard_of_a, SLOW_WORK), restart_and_ask);
    result_of_b
}

/// Act 5. A's lease expires during a pause, such as a frozen virtual machine. A wakes up, and
/// writes an old balance.
///
/// No lock can prevent that, and neither can checking `is_valid`, because the pause may start right
/// after the check. Only the account can: B has shown it a larger fencing token, so it rejects A's
/// smaller one.
async fn paused_holder(scene: &Scene) -> Result {
    let [a, b] = [scene.worker(1)?, scene.worker(2)?];
    let guard_of_a = a.redlock.lock("account").await?;
    let paused_deposit = async {
        // Cut A off, because a paused process renews nothing.
        a.cut_off();
        let is_accepted = deposit(scene, &guard_of_a, 15 * SECOND).await;
        a.reconnect();
        if is_accepted {
            scene.print_event("A wakes up, and overwrites B's deposit");
        } else {
            scene.print_event("A wakes up, is rejected, and locks again");
        }
        Ok(is_accepted)
    };
    let (is_accepted, ()) = try_join!(paused_deposit, deposit_of_b(scene, &b, &guard_of_a))?;
    if !is_accepted {
        drop(guard_of_a);
        let guard = a.redlock.lock("account").await?;
        deposit(scene, &guard, SLOW_WORK).await;
        guard.release().await?;
    }
    Ok(())
}

/// Makes one deposit under a lock. Returns whether the account has accepted the write.
async fn deposit(scene: &Scene, guard: &Guard, work: Duration) -> bool {
    let token = Some(guard.fence());
    let balance = scene.account.read(token);
    sleep(work).await;
    scene.account.write(balance + 1, token)
}

/// B waits for the lock that A took, and makes one deposit.
async fn deposit_of_b(scene: &Scene, b: &Worker, guard_of_a: &Guard) -> Result {
    let guard = b.redlock.lock("account").await?;
    if guard_of_a.is_valid() {
        scene.note_two_holders();
        scene.print_event("B gets the lock too: TWO HOLDERS");
    } else {
        scene.print_event("A's lease is over, and B gets the lock");
    }
    deposit(scene, &guard, SLOW_WORK).await;
    Ok(guard.release().await?)
}
