//! Limits hold while instances forward their orders.

use crate::checks::limits::each_customer_gets_exactly_the_limit;
use crate::support::shop::Shop;

#[tokio::test(flavor = "multi_thread")]
async fn the_limit_per_customer_is_enforced_across_instances_that_forward() {
    let shop = Shop::open().await;
    let instances = [shop.instance(&[]).await, shop.instance(&[]).await];
    shop.registered(2).await;
    each_customer_gets_exactly_the_limit(&instances.each_ref().map(|it| &it.client)).await;
}
