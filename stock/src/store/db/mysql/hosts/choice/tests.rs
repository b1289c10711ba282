//! Each history is a list of steps: the hosts, and the choice that follows.
//!
//! A host is `W` if it takes writes, `r` if it is read-only, and `-` if it is silent. `x` has been
//! silent for the grace. `G` is a synced node of a Galera cluster, `d` a donor, `j` one that is
//! joining, and `H` a node of another cluster. `F` takes writes and replicates, and `U` takes
//! writes and does not show whether it replicates. Their logs are empty. `A` and `B` are like `W`,
//! and have one entry each. The log of `?` cannot be read. Each `S` is an address of one server,
//! and `C` has its name but is another process: a copy, or that server after a restart.

use super::*;
use crate::domain::request::RequestId;
use crate::store::db::mysql::hosts::report::{HostReport, LogReport};

fn entry(letter: char) -> EntryId {
    EntryId {
        stock_id: 1,
        version: 0,
        request_id: RequestId::new_unchecked(letter.to_string()),
    }
}

fn check(host: usize, letter: char, wanted: &[EntryId]) -> CheckResult {
    let (role, name) = match letter {
        'W' | 'F' | 'U' | 'A' | 'B' | '?' => (Role::Writer, host.to_string()),
        'r' => (Role::ReadOnly, host.to_string()),
        'S' | 'C' => (Role::Writer, "S".to_owned()),
        'G' | 'H' => (Role::Writer, letter.to_string()),
        'd' => (Role::Writer, "G".to_owned()),
        'j' => (Role::NotSynced, "G".to_owned()),
        'x' => return CheckResult::Stopped,
        _ => return CheckResult::Failed,
    };
    let is_galera = "GHdj".contains(letter);
    let newest = "AB".contains(letter).then(|| entry(letter));
    let log = LogReport {
        is_incomplete: wanted.iter().any(|entry| Some(entry) != newest.as_ref()),
        found: newest
            .iter()
            .filter(|it| wanted.contains(it))
            .cloned()
            .collect(),
        newest,
    };
    CheckResult::Responded(HostReport {
        status: ServerStatus {
            role,
            name,
            group: None,
            is_galera,
            is_donor: letter == 'd',
        },
        process: (!is_galera).then(|| (letter == 'C').to_string()),
        replication: match letter {
            'W' | 'A' | 'B' | '?' | 'S' | 'C' => Replication::Stopped,
            'F' => Replication::Running,
            _ => Replication::Unknown,
        },
        log: (!is_galera && letter != '?').then_some(log),
    })
}

#[track_caller]
fn assert_history(steps: &[(&'static str, &str)]) {
    assert_history_after(None, steps);
}

/// The same for an instance that has made this commit on its first host.
#[track_caller]
fn assert_history_after(commit: Option<EntryId>, steps: &[(&'static str, &str)]) {
    let first = steps[0].0.char_indices();
    let mut chooser = HostChooser::new(first.map(|(host, letter)| check(host, letter, &[])));
    chooser.note_commits(commit);
    for (hosts, expected) in steps {
        for (host, letter) in hosts.char_indices() {
            chooser.note_check(host, check(host, letter, &chooser.entries_to_look_for()));
        }
        let choice = match chooser.choice() {
            Some(HostChoice::Writer { host, .. }) => format!("write {host}"),
            Some(HostChoice::Reader { host, .. }) => format!("read {host}"),
            Some(HostChoice::Neither(hosts)) => format!("neither {hosts:?}"),
            None => "none".to_owned(),
        };
        assert_eq!(choice, *expected, "at {hosts}");
    }
}

#[test]
fn an_instance_switches_to_whichever_database_host_is_the_primary() {
    assert_history(&[
        ("rWr", "write 1"),
        ("r-r", "write 1"),
        ("r-W", "write 2"),
        ("rrW", "write 2"),
        ("rrr", "read 2"),
        ("rWr", "write 1"),
    ]);
}

#[test]
fn an_instance_keeps_its_database_host_while_that_host_is_writable() {
    assert_history(&[("rW", "write 1"), ("WW", "write 1"), ("Wr", "write 0")]);
}

#[test]
fn failover_works_if_the_replica_is_promoted_just_before_the_primary_goes_silent() {
    assert_history(&[("Wr", "write 0"), ("WW", "write 0"), ("-W", "write 1")]);
}

#[test]
fn a_replica_promoted_beside_a_live_primary_is_used_once_the_primary_is_gone() {
    let promoted = [("Wr", "write 0"), ("WW", "write 0"), ("WW", "write 0")];
    for rest in [
        // The old primary stops, and later comes back writable. The instance must stay on the
        // promoted replica.
        &[
            ("-W", "write 0"),
            ("xW", "write 1"),
            ("WW", "write 1"),
            ("Wx", "write 1"),
        ][..],
        // The old primary restarts read-only within the grace period, so the instance moves to the
        // promoted replica.
        &[("-W", "write 0"), ("rW", "write 1")],
        &[
            ("-W", "write 0"),
            ("WW", "neither [0, 1]"),
            ("xW", "write 1"),
        ],
        // The promoted replica was unreachable in between, so it may be a former primary. The
        // instance must not move to it.
        &[("W-", "write 0"), ("WW", "write 0"), ("xW", "write 0")],
    ] {
        assert_history(&[&promoted, rest].concat());
    }
}

#[test]
fn a_writable_host_that_may_still_replicate_takes_over_only_from_a_live_primary() {
    for [beside, silent, stopped, read_only] in [["WF", "-F", "xF", "rF"], ["WU", "-U", "xU", "rU"]]
    {
        let forgotten = [("Wr", "write 0"), (beside, "write 0"), (beside, "write 0")];
        for rest in [
            &[(read_only, "write 1")][..],
            &[
                (silent, "write 0"),
                (read_only, "read 0"),
                (beside, "write 0"),
            ],
            &[(stopped, "write 0"), (beside, "write 0")],
            // The operator finishes the promotion, or makes the replica read-only for a moment.
            &[(stopped, "write 0"), ("xW", "write 1")],
            &[
                (stopped, "write 0"),
                ("xr", "write 0"),
                (stopped, "write 1"),
            ],
        ] {
            assert_history(&[&forgotten, rest].concat());
        }
    }
}

#[test]
fn a_replica_that_restarts_writable_during_an_outage_of_the_primary_is_not_used() {
    let outage = [("Wr", "write 0"), ("--", "write 0"), ("xF", "write 0")];
    assert_history(&[&outage[..], &[("WF", "write 0")]].concat());
    assert_history(&[&outage[..], &[("xW", "write 1")]].concat());
}

#[test]
fn a_writable_host_that_replicates_is_not_chosen_when_the_other_writer_fails() {
    let tie = "neither [0, 1]";
    assert_history(&[("WF", tie), ("xF", tie), ("WF", tie), ("Wr", "write 0")]);
    assert_history(&[
        ("WF", tie),
        ("-F", tie),
        ("rF", "read 0"),
        ("rW", "write 1"),
    ]);
    assert_history(&[("WF", tie), ("Wx", "write 0")]);
    assert_history(&[("WF", tie), ("rF", "write 1")]);
    // Without the grant, the instance cannot tell the two apart.
    assert_history(&[("UU", tie), ("-U", tie), ("xU", "write 1")]);
}

#[test]
fn a_writable_host_that_may_lack_a_commit_takes_over_only_by_operator_action() {
    let tie = "neither [0, 1]";
    for outage in ["xW", "xB", "x?"] {
        assert_history(&[("AW", tie), (outage, tie)]);
    }
    assert_history(&[("AA", tie), ("xA", "write 1")]);
    assert_history(&[("AB", tie), ("rB", "write 1")]);
}

#[test]
fn a_recovered_primary_is_used_again_unless_other_instances_may_have_failed_over() {
    let tie = "neither [0, 1]";
    let detached = [("Ar", "write 0"), ("AW", "write 0"), ("AW", "write 0")];
    for rest in [
        &[("xW", "write 0"), ("AW", "write 0")][..],
        // Another instance has sold on the replica.
        &[("xB", "write 0"), ("AB", tie)],
        // The primary cannot show yet that it has all changes.
        &[("xW", "write 0"), ("?W", tie), ("AW", "write 0")],
    ] {
        assert_history(&[&detached, rest].concat());
    }
    // This instance has missed the promotion, which another one may have followed.
    let missed = [
        ("Wr", "write 0"),
        ("W-", "write 0"),
        ("WW", "write 0"),
        ("WW", "write 0"),
    ];
    assert_history(&[&missed[..], &[("xW", "write 0"), ("WW", tie)]].concat());
    // In a ring, an instance that has started beside both hosts takes the one that remains.
    let ring = [("Fr", "write 0"), ("FF", "write 0"), ("FF", "write 0")];
    assert_history(&[&ring[..], &[("xF", "write 0"), ("FF", tie)]].concat());
}

#[test]
fn failover_does_not_require_a_commit_that_the_primary_lost_in_a_restore() {
    let beside = ("AA", "write 0");
    let steps = [("Ar", "write 0"), beside, beside, beside, ("xA", "write 1")];
    assert_history_after(Some(entry('B')), &steps);
}

#[test]
fn failover_works_between_two_hosts_that_replicate_from_each_other() {
    assert_history(&[("Fr", "write 0"), ("-r", "write 0"), ("-F", "write 1")]);
    assert_history(&[("F-", "write 0"), ("-F", "write 1")]);
    assert_history(&[("FF", "neither [0, 1]"), ("rF", "write 1")]);
    assert_history(&[("FF", "neither [0, 1]"), ("xF", "write 1")]);
}

#[test]
fn the_failure_of_another_host_does_not_move_writes_off_the_primary() {
    assert_history(&[
        ("Wrr", "write 0"),
        ("WWr", "write 0"),
        ("WWr", "write 0"),
        ("-Wx", "write 0"),
    ]);
    // An instance that starts after the failover must not move to the old primary when that host
    // returns.
    assert_history(&[("-W", "write 1"), ("WW", "write 1"), ("Wx", "write 1")]);
}

#[test]
fn galera_instances_settle_on_the_first_synced_node() {
    assert_history(&[
        ("GGG", "write 0"),
        ("-GG", "write 1"),
        ("jGG", "write 1"),
        ("GGG", "write 0"),
        ("-GG", "write 1"),
        ("HGG", "write 1"),
    ]);
}

#[test]
fn two_addresses_of_a_server_count_as_one_host_but_a_copy_of_it_does_not() {
    assert_history(&[
        ("SS", "write 0"),
        ("-S", "write 1"),
        ("SS", "write 1"),
        ("S-", "write 0"),
        ("--", "write 0"),
        ("-C", "write 1"),
        ("C-", "write 0"),
    ]);
    assert_history(&[("-S", "write 1"), ("CS", "write 1"), ("Cx", "write 1")]);
    assert_history(&[("CS", "neither [0, 1]"), ("rS", "write 1")]);
}

#[test]
fn an_instance_that_must_choose_between_two_writable_hosts_uses_neither() {
    assert_history(&[("WrW", "neither [0, 2]"), ("rrW", "write 2")]);
    assert_history(&[("GH", "neither [0, 1]"), ("Gj", "write 0")]);
    assert_history(&[("GGH", "neither [0, 2]"), ("GGx", "write 0")]);
    assert_history(&[
        ("Wrr", "write 0"),
        ("WWW", "write 0"),
        ("-WW", "neither [1, 2]"),
    ]);
}

#[test]
fn a_former_primary_gets_writes_again_only_after_it_was_seen_read_only() {
    assert_history(&[
        ("Wr", "write 0"),
        ("-W", "write 1"),
        ("--", "write 1"),
        ("W-", "write 1"),
        ("r-", "write 1"),
        ("W-", "write 0"),
    ]);
    // Host 0 has restarted read-only, and is then made writable beside host 1. The instance must
    // stay on host 1.
    assert_history(&[("rW", "write 1"), ("WW", "write 1"), ("W-", "write 1")]);
    // An instance that starts after the failover must never write to the former primary, host 0.
    assert_history(&[
        ("-W", "write 1"),
        ("WW", "write 1"),
        ("W-", "write 1"),
        ("WW", "neither [0, 1]"),
        ("xW", "write 1"),
    ]);
}

#[test]
fn an_instance_reads_from_a_replica_until_a_writable_host_appears() {
    assert_history(&[("--", "none"), ("-r", "read 1"), ("Wr", "write 0")]);
}

#[test]
fn a_former_primary_gets_no_writes_when_its_successor_becomes_read_only() {
    assert_history(&[
        ("Wr", "write 0"),
        ("-W", "write 1"),
        ("WW", "write 1"),
        ("Wr", "read 1"),
        ("WW", "write 1"),
        ("rW", "write 1"),
        ("WW", "write 1"),
        ("Wr", "write 0"),
    ]);
    // This instance starts after a failover from host 0 to host 1. When host 0 returns writable,
    // the instance must not write to it, even after host 1 has become read-only.
    assert_history(&[("-W", "write 1"), ("WW", "write 1"), ("Wr", "read 1")]);
    // Host 0 is demoted to a replica, stops, and restarts writable. The instance must not write to
    // it, even after host 1 has become read-only.
    assert_history(&[
        ("Wr", "write 0"),
        ("rW", "write 1"),
        ("-W", "write 1"),
        ("WW", "write 1"),
        ("Wr", "read 1"),
    ]);
}

#[test]
fn a_former_primary_stays_excluded_after_a_period_without_a_writable_host() {
    assert_history(&[
        ("Wr", "write 0"),
        ("rr", "read 0"),
        ("-W", "write 1"),
        ("-r", "read 1"),
        ("Wr", "read 1"),
    ]);
    assert_history(&[
        ("WW", "neither [0, 1]"),
        ("xW", "write 1"),
        ("-r", "read 1"),
        ("Wr", "read 1"),
    ]);
}

#[test]
fn a_galera_donor_is_used_only_if_no_node_is_synced() {
    assert_history(&[
        ("jd-", "write 1"),
        ("jdG", "write 2"),
        ("jd-", "write 1"),
        ("jG-", "write 1"),
        ("GG-", "write 0"),
        ("dG-", "write 1"),
    ]);
}

#[test]
fn a_galera_node_that_joins_a_new_cluster_is_used_again() {
    assert_history(&[
        ("G-", "write 0"),
        ("--", "write 0"),
        ("-H", "write 1"),
        ("HH", "write 0"),
    ]);
}
