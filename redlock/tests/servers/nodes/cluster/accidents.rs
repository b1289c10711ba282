//! With default settings, no accident of a shard gives a lock a second holder.

use testkit::RedisServer;

use crate::support::shard_accidents::{
    Accident, Setup, assert_no_second_holder, assert_no_second_holder_after_replacement,
};

const LOSSES: [Accident; 6] = [
    Accident::EmptyRestart,
    Accident::RestartFromSnapshot,
    Accident::Flush,
    Accident::Eviction,
    Accident::LossyFailover,
    Accident::ForcedFailover,
];

#[tokio::test(flavor = "multi_thread")]
async fn no_restart_flush_eviction_or_failover_of_a_shard_gives_a_second_holder() {
    assert_no_second_holder(RedisServer::builder(), Setup::ThreeShards, &LOSSES).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_cut_and_no_flush_after_a_resharding_gives_a_second_holder() {
    let accidents = [
        Accident::CutOff,
        Accident::CutOffAndTakeover,
        Accident::FlushAfterResharding,
        Accident::FlushOfNewShard,
    ];
    assert_no_second_holder(RedisServer::builder(), Setup::ThreeShards, &accidents).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_accident_of_the_only_shard_behind_a_plain_url_gives_a_second_holder() {
    tokio::join!(
        assert_no_second_holder(RedisServer::builder(), Setup::OneShard, &LOSSES),
        assert_no_second_holder_after_replacement()
    );
}
