//! Requests for whole orders that race with others.

use std::sync::{Arc, Mutex};

use macro_rules_attribute::apply;
use stock::internals::domain::Portion;
use stock::internals::repository::{BoxFuture, Job, JobResult, StockRepository};
use stock::internals::store::Store;
use stock::{Answer, Change, Hold, OrderId, PageSize, Request, StockKey};

use super::{Subject, on_concurrent_repositories, on_every_repository};
use crate::support::orders::{Step, line_in, lock_lines};
use crate::support::records::{
    fresh_order, levels_of, lock, make, make_in_warehouses, reconciled_audit,
};

/// An order of a test, with the repository that gets its requests.
struct Order<'a> {
    repository: &'a dyn StockRepository,
    id: OrderId,
}

impl<'a> Order<'a> {
    fn new(subject: &'a Subject) -> Self {
        Self {
            repository: subject.repository(),
            id: fresh_order(),
        }
    }

    fn request(&self, verb: Step) -> Request {
        verb.of(&self.id)
    }

    async fn done(&self, verb: Step) -> Answer {
        let answer = self.repository.apply_order(self.request(verb)).await;
        answer.expect("carried out")
    }

    async fn hold(&self, key: StockKey) -> Hold {
        let store = self.repository.store();
        let holds = store
            .order_holds(&self.id, None, None, PageSize::default())
            .await;
        let mut holds = holds.expect("listed").items.into_iter();
        holds.find(|hold| hold.key == key).expect("a hold")
    }

    /// Unlocks the hold as the expiry does when its time has passed.
    async fn expire(&self, key: StockKey) {
        let request = self.hold(key).await.expire().expect("it has a time");
        self.repository.apply(request).await.expect("unlocked");
    }
}

/// Two records in the order of their keys.
async fn two_records(subject: &Subject, stock: u64) -> [StockKey; 2] {
    make_in_warehouses(subject.repository(), [stock; 2]).await
}

#[apply(on_every_repository)]
async fn an_expiry_that_was_read_before_an_extension_unlocks_nothing(subject: &Subject) {
    let (key, order) = (make(subject.repository(), 2).await, Order::new(subject));
    order.done(lock_lines(&[(key, 2)])).await;
    let placed = order.hold(key).await;
    order.done(Step::extend(90_000)).await;
    assert!(order.hold(key).await.ends_at() > placed.ends_at());
    let stale = placed.expire().expect("it has a time");
    let stale = order.repository.apply(stale).await;
    assert_eq!(stale.expect_err("extended").code(), "hold_changed");
}

/// Makes one change just before the first request that it passes on.
#[derive(Debug)]
struct Overtaken {
    repository: Arc<dyn StockRepository>,
    by: Mutex<Option<Change>>,
}

impl StockRepository for Overtaken {
    fn store(&self) -> &Arc<Store> {
        self.repository.store()
    }

    fn run(&self, job: Job) -> BoxFuture<'_, JobResult> {
        let change = self.by.lock().expect("not poisoned").take();
        Box::pin(async move {
            if let Some(change) = change {
                self.repository.change(change).await?;
            }
            self.repository.run(job).await
        })
    }
}

/// The order gets another record after its holds were read, and before their rows are locked.
#[apply(on_every_repository)]
async fn paying_an_order_includes_a_hold_that_was_added_concurrently(subject: &Subject) {
    let [a, b] = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(a, 1)])).await;
    let overtaken = Overtaken {
        repository: subject.repositories[0].clone(),
        by: Mutex::new(Some(lock(b, 2).order(order.id.clone()))),
    };
    let paid = overtaken.apply_order(order.request(Step::RESERVE)).await;
    assert_eq!(levels_of(&paid.expect("paid")), [(9, 0, 1), (8, 0, 2)]);
}

/// Each payment notice has its own id, and all come at once after the expiry.
#[apply(on_concurrent_repositories)]
async fn of_simultaneous_late_payments_only_one_takes_units(subject: &Subject) {
    let keys = two_records(subject, 10).await;
    let order = Order::new(subject);
    order.done(lock_lines(&[(keys[0], 2)])).await;
    order.expire(keys[0]).await;
    let notices = subject.repositories.iter().cycle().zip(keys.iter().cycle());
    let notices = notices.take(6).map(|(repository, key)| {
        let line = Portion::of(&line_in(&[*key], 2));
        repository.apply_order(order.request(Step::RESERVE.lines([line])))
    });
    let answers = futures_util::future::join_all(notices).await;
    let mut refusals = answers.iter().filter_map(|answer| answer.as_ref().err());
    assert_eq!(refusals.clone().count(), 5, "{answers:?}");
    assert!(
        refusals.all(|error| error.code().status() == 409),
        "{answers:?}"
    );
}

/// The payment is for the cart's second line, which the renewal does not log. Whichever comes
/// first, the paid units stay reserved.
#[apply(on_concurrent_repositories)]
async fn renewing_a_cart_never_overwrites_a_simultaneous_payment(subject: &Subject) {
    let [first, paid] = two_records(subject, 100).await;
    let repositories = subject.repositories.iter().cycle();
    for (renewer, payer) in repositories.clone().zip(repositories.skip(1)).take(12) {
        let order = Order::new(subject);
        let cart = lock_lines(&[(first, 1), (paid, 2)]).replace();
        order.done(cart.clone()).await;
        let payment = Step::RESERVE.lines([Portion::of(&lock(paid, 2))]);
        let (renewal, payment) = tokio::join!(
            renewer.apply_order(order.request(cart)),
            payer.apply_order(order.request(payment))
        );
        // A renewal after the payment locks the line again, because paid units do not count.
        let version = |answer: Answer| answer.records.last().expect("a record").version;
        let is_later = version(renewal.expect("renewed")) > version(payment.expect("paid"));
        let held = order.hold(paid).await.held;
        assert_eq!((held.locked, held.reserved), (2 * u64::from(is_later), 2));
    }
    reconciled_audit(&subject.store, paid).await;
}

/// Several repositories get each request of an order at the same time. No twin is refused.
#[apply(on_concurrent_repositories)]
async fn concurrent_duplicates_of_an_order_request_are_applied_once(subject: &Subject) {
    let (key, order) = (make(subject.repository(), 3).await, Order::new(subject));
    let [a, b] = two_records(subject, 3).await;
    let place = Step::lock(&[line_in(&[key], 3), line_in(&[a, b], 3)]);
    for verb in [place, Step::extend(600), Step::RESERVE, Step::DEDUCT] {
        let (request, mut senders) = (order.request(verb), tokio::task::JoinSet::new());
        for repository in subject.repositories.iter().cycle().take(6) {
            let (repository, request) = (repository.clone(), request.clone());
            senders.spawn(async move { repository.apply_order(request).await.expect("answered") });
        }
        let answers = senders.join_all().await;
        let first: Vec<_> = answers.iter().filter(|answer| !answer.replayed).collect();
        assert_eq!(first.len(), 1, "{answers:?}");
        assert!(
            answers
                .iter()
                .all(|answer| answer.records == first[0].records),
            "{answers:?}"
        );
    }
    for (key, entries) in [(key, 4), (a, 4), (b, 0)] {
        assert_eq!(
            reconciled_audit(&subject.store, key).await.log.entries,
            entries
        );
    }
}
