//! The load of perf/compare: a writer on group 0 of a running cluster. It prints one line of JSON.

use sluice::{Session, Wait};
use std::time::{Duration, Instant};
use std::{collections::VecDeque, env, error::Error};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().collect();
    let [_, nodes, _, outstanding, entry_bytes, warmup, seconds] = &arguments[..] else {
        return Err(
            "usage: bench ADDRESSES writer OUTSTANDING ENTRY_BYTES WARMUP_SECONDS SECONDS".into()
        );
    };
    let (outstanding, record): (usize, _) =
        (outstanding.parse()?, vec![b'x'; entry_bytes.parse()?]);
    let session = Session::open(nodes)?;
    let writer = session.writer(0).wait()?;
    let mut open = VecDeque::new();
    let mut rate_for = |seconds: &str| -> Result<f64, Box<dyn Error>> {
        let (length, began, mut count) =
            (Duration::try_from_secs_f64(seconds.parse()?)?, Instant::now(), 0u64);
        while count % 64 != 0 || began.elapsed() < length {
            while open.len() < outstanding {
                open.push_back(writer.submit(&record)?);
            }
            open.pop_front().ok_or("OUTSTANDING is 0")?.wait()?;
            count += 1;
        }
        Ok(count as f64 / began.elapsed().as_secs_f64())
    };
    rate_for(warmup)?;
    println!(r#"{{"entries_per_s": {}}}"#, rate_for(seconds)?);
    Ok(session.flush().wait()?)
}
