//! wal HOST:PORT: a key-value store whose write-ahead log is in Sluice. Each line of the input is
//! KEY=VALUE or KEY.

use sluice::{Checkpoint, Session, Wait};
use std::{collections::HashMap, env, error::Error, io};

fn main() -> Result<(), Box<dyn Error>> {
    let mut store = HashMap::new();
    let session = Session::open(&env::args().nth(1).ok_or("usage: wal HOST:PORT")?)?;
    let log = session.open_group("store-wal").wait()?; // the first run creates it
    let writer = session.writer(log).wait()?; // fences the previous primary
    for entry in session.replay(log, Checkpoint::default()) {
        for record in entry?.records()? {
            let (key, value) = str::from_utf8(record)?.split_once('=').ok_or("no value")?;
            store.insert(key.to_owned(), value.to_owned());
        }
    }
    for line in io::stdin().lines() {
        let line = line?;
        if let Some((key, value)) = line.split_once('=') {
            writer.append(&line).wait()?; // returns when a majority has it on disk
            store.insert(key.to_owned(), value.to_owned());
            println!("{line}");
        } else {
            writer.check_owner().wait()?; // fails after a takeover, so no read is stale
            println!("{line}={}", store.get(&line).map_or("", String::as_str));
        }
    }
    Ok(session.close()?)
}
