//! The ladder to Redlock: common locks, each with a flaw that the next one fixes.
//!
//! Each rung runs on real Redis servers, under a schedule that triggers its flaw: clients die or
//! pause exactly in the critical gap. So the flaw appears every time, instead of once in a million
//! times. Then the same schedule runs on the next rung. Run it with
//!
//! ```text
//! cargo run -p examples --example ladder
//! ```

mod client;
mod expiry_in_value;
mod lock;
mod no_lock;
mod one_node;
mod paused;
mod renewal;
mod set_nx;
mod set_nx_px;
mod table;
mod world;

use std::process::ExitCode;
use std::time::Instant;

pub(crate) use table::Ladder;
use world::World;

/// Runs all rungs from the bottom to the top, and prints each result.
pub(crate) async fn run_all_rungs() -> anyhow::Result<Ladder> {
    let started = Instant::now();
    let world = World::start().await?;
    let mut rows = Vec::new();
    let mut done = |row: table::Row| {
        println!("{row}");
        rows.push(row);
    };
    done(no_lock::overselling_row(&world).await?);
    done(set_nx::dead_holder_row(&world).await?);
    done(set_nx::death_before_expire_row(&world).await?);
    done(set_nx_px::late_release_row(&world).await?);
    done(set_nx_px::expiry_between_get_and_del_row(&world).await?);
    done(expiry_in_value::clock_skew_row(&world).await?);
    done(expiry_in_value::losing_getset_row(&world).await?);
    done(expiry_in_value::lua_form_row(&world).await?);
    done(renewal::work_outlasts_lease_row(&world).await?);
    done(one_node::node_failure_row(&world).await?);
    done(paused::paused_holder_row(&world).await?);
    Ok(Ladder {
        rows,
        took: started.elapsed(),
    })
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let ladder = run_all_rungs().await?;
    println!(
        "Finished in {:.1} s, on real redis-servers.",
        ladder.took.as_secs_f64()
    );
    if ladder.shows_every_flaw_and_fix() {
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("a flaw did not appear in every trial, or appeared despite its fix");
    Ok(ExitCode::FAILURE)
}
