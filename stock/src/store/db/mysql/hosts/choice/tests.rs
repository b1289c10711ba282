//! Each history is a list of steps: the hosts, and the choice that follows. The hosts are checked
//! from left to right.
//!
//! A host is `W` if it takes writes, `r` if it is read-only, and `-` if it is silent. `N` takes
//! writes as a new process. `G` is a synced node of a Galera cluster, `d` a donor, `j` one that is
//! joining, and `H` a node of another cluster. `P` and `Q` are the primaries of two
//! different groups. Each `S` is an address of one server, and `C` has its name but is another
//! process: a copy, or that server after a restart.

use std::time::Duration;

use super::*;

fn report(host: usize, letter: char) -> Option<HostReport> {
    let (role, name) = match letter {
        'W' | 'N' | 'P' | 'Q' => (Role::Writer, host.to_string()),
        'r' => (Role::ReadOnly, host.to_string()),
        'S' | 'C' => (Role::Writer, "S".to_owned()),
        'G' | 'H' => (Role::Writer, letter.to_string()),
        'd' => (Role::Writer, "G".to_owned()),
        'j' => (Role::NotSynced, "G".to_owned()),
        _ => return None,
    };
    let is_galera = "GHdj".contains(letter);
    Some(HostReport {
        status: ServerStatus {
            role,
            name,
            group: "PQ".contains(letter).then(|| letter.to_string()),
            is_in_group: "PQ".contains(letter),
            is_galera,
            is_donor: letter == 'd',
        },
        process: (!is_galera).then(|| "NC".contains(letter).to_string()),
    })
}

fn start(hosts: &str) -> HostChooser {
    HostChooser::new(
        hosts
            .char_indices()
            .map(|(host, letter)| report(host, letter)),
    )
}

fn describe(chooser: &HostChooser) -> String {
    match chooser.choice() {
        Some(HostChoice::Writer { host, .. }) => format!("write {host}"),
        Some(HostChoice::Reader { host, .. }) => format!("read {host}"),
        Some(HostChoice::Waiting(WaitReason::TwoWriters(hosts))) => format!("neither {hosts:?}"),
        Some(HostChoice::Waiting(WaitReason::MayBeOutdated(host))) => format!("doubt {host}"),
        Some(HostChoice::Waiting(WaitReason::NoWriter)) => "wait".to_owned(),
        None => "none".to_owned(),
    }
}

#[track_caller]
fn assert_history(steps: &[(&str, &str)]) {
    let mut chooser = start(steps[0].0);
    let mut now = Instant::now();
    for (step, (hosts, expected)) in steps.iter().enumerate() {
        for (host, letter) in hosts.char_indices() {
            now += Duration::from_millis(1);
            let check = Check {
                began: now,
                ended: now,
                report: report(host, letter),
            };
            chooser.note_check(host, check);
        }
        assert_eq!(describe(&chooser), *expected, "at step {step}, {hosts}");
    }
}

const NEITHER: &str = "neither [0, 1]";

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
    assert_history(&[("rW", "write 1"), ("WW", "write 1"), ("WW", "write 1")]);
}

#[test]
fn an_instance_resumes_on_its_writer_after_a_restart() {
    assert_history(&[("Wr", "write 0"), ("-r", "write 0"), ("Nr", "write 0")]);
}

#[test]
fn a_server_with_two_addresses_may_come_back_on_either() {
    let outage = [("SS", "write 0"), ("-S", "write 1"), ("--", "write 1")];
    assert_history(&[&outage[..], &[("C-", "write 0"), ("CC", "write 0")]].concat());
    assert_history(&[("S-", "write 0"), ("--", "write 0"), ("-C", "doubt 1")]);
}

#[test]
fn only_a_check_that_began_after_the_promotion_shows_an_overlap() {
    let start_time = Instant::now();
    for (began, expected) in [(1, "write 1"), (3, "doubt 1")] {
        let mut chooser = start("Wr");
        for (host, letter, times) in [(1, 'W', 1..2), (0, 'W', began..4), (0, 'r', 5..6)] {
            let check = Check {
                began: start_time + Duration::from_secs(times.start),
                ended: start_time + Duration::from_secs(times.end),
                report: report(host, letter),
            };
            chooser.note_check(host, check);
        }
        assert_eq!(describe(&chooser), expected);
    }
}

#[test]
fn a_replica_that_was_promoted_early_is_used_only_after_it_was_read_only_again() {
    for (ended, step) in [("-W", "-r"), ("rW", "rr")] {
        assert_history(&[
            ("Wr", "write 0"),
            ("WW", "write 0"),
            ("WW", "write 0"),
            (ended, "doubt 1"),
            (step, "wait"),
            (ended, "write 1"),
        ]);
    }
}

#[test]
fn a_replica_that_was_silent_next_to_the_writer_may_have_overlapped() {
    let healthy = ("Wr", "write 0");
    let silent = ("W-", "write 0");
    assert_history(&[healthy, silent, silent, ("-W", "doubt 1")]);
    assert_history(&[healthy, ("--", "write 0"), ("-W", "write 1")]);
}

#[test]
fn a_host_that_comes_up_writable_is_not_used() {
    assert_history(&[("Wr", "write 0"), ("--", "write 0"), ("-N", "doubt 1")]);
    assert_history(&[("-r", "read 1"), ("Wr", "doubt 0")]);
    // After a failover and a power cut, the outdated host is the first to come up.
    assert_history(&[("-W", "write 1"), ("--", "write 1"), ("W-", "doubt 0")]);
}

#[test]
fn a_primary_that_returns_next_to_a_writable_replica_waits_for_the_operator() {
    assert_history(&[
        ("Wr", "write 0"),
        ("WW", "write 0"),
        ("WW", "write 0"),
        ("-W", "doubt 1"),
        ("WW", NEITHER),
        ("Wr", "doubt 0"),
        ("rr", "wait"),
        ("Wr", "write 0"),
    ]);
}

#[test]
fn a_former_primary_gets_writes_again_only_after_it_was_seen_read_only() {
    assert_history(&[
        ("rr", "read 0"),
        ("Wr", "write 0"),
        ("-W", "write 1"),
        ("--", "write 1"),
        ("W-", "doubt 0"),
        ("r-", "wait"),
        ("W-", "write 0"),
    ]);
}

#[test]
fn an_instance_that_must_choose_between_two_writable_hosts_uses_neither() {
    assert_history(&[("WrW", "neither [0, 2]"), ("rrW", "doubt 2")]);
    assert_history(&[("WW", NEITHER), ("W-", "doubt 0")]);
    assert_history(&[("GGH", "neither [0, 2]")]);
    assert_history(&[
        ("Wrr", "write 0"),
        ("WWW", "write 0"),
        ("-WW", "neither [1, 2]"),
    ]);
}

#[test]
fn an_instance_reads_from_a_replica_until_a_host_is_promoted() {
    assert_history(&[("--", "none"), ("-r", "read 1"), ("rr", "read 1")]);
    assert_history(&[("rr", "read 0"), ("rW", "write 1")]);
}

#[test]
fn two_addresses_of_a_server_count_as_one_host_but_a_copy_of_it_does_not() {
    assert_history(&[
        ("SS", "write 0"),
        ("-S", "write 1"),
        ("SS", "write 1"),
        ("S-", "write 0"),
    ]);
    assert_history(&[("-S", "write 1"), ("CS", "write 1"), ("C-", "doubt 0")]);
    assert_history(&[("CS", NEITHER)]);
    assert_eq!(
        ["SS", "CS"].map(|hosts| start(hosts).primary_count()),
        [1, 2]
    );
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
fn an_instance_follows_its_cluster_or_group_but_no_other() {
    for (first, next, expected) in [
        ("G-", "-G", "write 1"),
        ("G-", "-H", "doubt 1"),
        ("G-", "H-", "doubt 0"),
        ("P-", "-P", "write 1"),
        ("P-", "-Q", "doubt 1"),
    ] {
        assert_history(&[(first, "write 0"), ("--", "write 0"), (next, expected)]);
    }
}
