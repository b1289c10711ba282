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
pub(crate) async fn climb() -> anyhow::Result<Ladder> {
    let started = Instant::now();
    let world = World::start().await?;
    let mut rows = Vec::new();
    let mut done = |row: table::Row| {
        println!("{row}");
        rows.push(row);
    };
    done(no_lock::row(&world).await?);
    done(set_nx::row(&world).await?);
    done(set_nx::row_with_expire(&world).await?);
    done(set_nx_px::row(&world).await?);
    done(set_nx_px::row_with_owner(&world).await?);
    done(expiry_in_value::clock_skew_row(&world).await?);
    done(expiry_in_value::losing_getset_row(&world).await?);
    done(expiry_in_value::lua_form_row(&world).await?);
    done(renewal::row(&world).await?);
    done(one_node::row(&world).await?);
    done(paused::row(&world).await?);
    Ok(Ladder {
        rows,
        took: started.elapsed(),
    })
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let ladder = climb().await?;
    println!(
        "Finished in {:.1} s, on real redis-servers.",
        ladder.took.as_secs_f64()
    );
    if ladder.is_as_expected() {
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("a flaw did not appear in every trial, or appeared despite its fix");
    Ok(ExitCode::FAILURE)
}
