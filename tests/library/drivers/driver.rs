//! The driver of README.md for Rust.

use sluice::{AcquireOptions, Change, Checkpoint, Code, Consumer, Entry, Error, Feed, Group};
use sluice::{Offset, Pending, Result, Session, SessionOptions, Wait, Writer, Written};
use std::time::Duration;

enum Open {
    Written(Pending<Written>),
    Plain(Pending<u64>),
}

#[derive(Default)]
struct Driver {
    log: Group,
    writer: Option<Writer>,
    open: Vec<Open>,
    consumer: Option<Consumer>,
    offset: Option<Offset>,
    feed: Option<Feed>,
}

fn number(word: &str) -> u64 {
    word.parse().unwrap()
}

fn duration(ms: &str) -> Duration {
    Duration::from_millis(number(ms))
}

fn record_of(word: &&str) -> String {
    let size = word.split_once(':').map_or(0, |(_, size)| number(size) as usize);
    word.to_string() + &" ".repeat(size.saturating_sub(word.len()))
}

fn checkpoint_of(word: &str) -> Checkpoint {
    let parts: Vec<_> = word.split('/').map(number).collect();
    Checkpoint { index: parts[0], term: parts[1], sequence: parts[2] }
}

fn words_of(entries: &[Entry]) -> String {
    let records = entries.iter().flat_map(|entry| entry.records().unwrap());
    records.map(|record| str::from_utf8(record).unwrap().trim_end().to_owned() + " ").collect()
}

fn name_of(error: Error) -> String {
    format!("{:?}{}", error.code, if error.unknown { "?" } else { "" })
}

fn ok<T>(_: T) -> String {
    "ok".into()
}

fn within(ms: &str, work: impl Future<Output = Result<String>>) -> Result<String> {
    work.wait_for(duration(ms)).unwrap_or(Ok("cancelled".into()))
}

fn with_room<T>(session: &Session, submit: impl Fn() -> Result<T>) -> Result<T> {
    loop {
        match submit() {
            Err(error) if error.code == Code::OVERLOADED => session.room().wait()?,
            taken => return taken,
        }
    }
}

impl Driver {
    fn writer(&self) -> &Writer {
        self.writer.as_ref().unwrap()
    }

    fn consumer(&mut self) -> &mut Consumer {
        self.consumer.as_mut().unwrap()
    }

    async fn opened(&mut self, writer: Pending<Writer>) -> Result<String> {
        Ok(self.writer.insert(writer.await?).token().to_string())
    }

    fn answer(&mut self, session: &Session, words: &[&str]) -> Result<String> {
        let log = self.log;
        match *words {
            ["log", name] => {
                self.log = session.open_group(name).wait()?;
                Ok(self.log.to_string())
            }
            ["writer"] => self.opened(session.writer(log)).wait(),
            ["reopen"] => self.opened(self.writer().reopen()).wait(),
            ["acquire", owner, lease, mode, ms] => {
                let (lease, wait) =
                    (Some(duration(lease)), (mode == "try").then_some(Duration::ZERO));
                let options = AcquireOptions { lease, wait, force: mode == "force" };
                within(ms, self.opened(session.acquire(log, owner, &options)))
            }
            ["submit" | "plain", ref records @ ..] => {
                for record in records.iter().map(record_of) {
                    self.open.push(with_room(session, || match words[0] {
                        "plain" => session.submit(log, &record).map(Open::Plain),
                        _ => self.writer().submit(&record).map(Open::Written),
                    })?);
                }
                Ok(ok(()))
            }
            ["atomic", ref records @ ..] => {
                let records: Vec<_> = records.iter().map(record_of).collect();
                let taken = with_room(session, || self.writer().submit_atomic(&records))?;
                self.open.push(Open::Written(taken));
                Ok(ok(()))
            }
            ["outcomes"] => {
                let text = |at: Checkpoint| format!("{}/{}/{}", at.index, at.term, at.sequence);
                let outcomes = self.open.drain(..).map(|open| match open {
                    Open::Written(pending) => {
                        pending.wait().map(|written| text(written.checkpoint))
                    }
                    Open::Plain(pending) => pending.wait().map(ok),
                });
                Ok(outcomes.map(|outcome| outcome.unwrap_or_else(name_of) + " ").collect())
            }
            ["check"] => self.writer().check_owner().wait().map(ok),
            ["release"] => self.writer().release().wait().map(ok),
            ["drop"] => Ok(ok(self.writer.take())),
            ["close"] => session.close().map(ok),
            ["trim", saved] => Ok(self.writer().trim(checkpoint_of(saved)).wait()?.to_string()),
            ["replay", after] => {
                let mut words = String::new();
                for entry in session.replay(log, checkpoint_of(after)) {
                    match entry {
                        Ok(entry) => words += &words_of(&[entry]),
                        Err(error) => return Ok(words + &name_of(error)),
                    }
                }
                Ok(words + "end")
            }
            ["consumer", name] => {
                Ok(ok(self.consumer.insert(session.consumer(log, name, &Default::default())?)))
            }
            ["next", ms] => within(ms, async {
                let batch = self.consumer().next_batch().await?;
                self.offset = Some(batch.offset);
                Ok(words_of(&batch.entries))
            }),
            ["commit"] => {
                let offset = self.offset.unwrap();
                self.consumer().commit(offset).wait().map(ok)
            }
            ["seek", index] => self.consumer().seek(log, number(index)).wait().map(ok),
            ["follow", prefix] => {
                Ok(ok(self.feed.insert(session.follow(prefix, &Default::default()).wait()?)))
            }
            ["records", ms] => within(ms, async {
                loop {
                    let event = self.feed.as_mut().unwrap().next_event().await?;
                    if let Change::Records { entries, .. } = event.change {
                        return Ok(event.name + " " + &words_of(&entries));
                    }
                }
            }),
            _ => panic!("no such command: {words:?}"),
        }
    }
}

fn main() {
    let arguments: Vec<_> = std::env::args().collect();
    let (timeout, inflight_bytes_max) =
        (Some(duration(&arguments[2])), Some(number(&arguments[3])));
    let options = SessionOptions { timeout, inflight_bytes_max, ..Default::default() };
    let session =
        Session::open_with(&arguments[1], &options).unwrap_or_else(|error| panic!("{error}"));
    let mut driver = Driver::default();
    for line in std::io::stdin().lines().map(Result::unwrap) {
        let words: Vec<_> = line.split_whitespace().collect();
        println!("{}", driver.answer(&session, &words).unwrap_or_else(name_of));
    }
}
