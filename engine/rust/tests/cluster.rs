//! What is particular to Rust. tests/library/test_conformance.py has the scenarios of all languages.
#![forbid(unsafe_code)]

use sluice::*;
use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, mpsc};
use std::task::{Context, Wake, Waker};
use std::time::{Duration, SystemTime};

/// Returns a new prefix too.
fn open(options: SessionOptions) -> Result<(Session, String)> {
    let nodes = std::env::var("SLUICE_CLUSTER").unwrap();
    let options = SessionOptions { timeout: Some(Duration::from_secs(60)), ..options };
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_nanos();
    Ok((Session::open_with(&nodes, &options)?, format!("test/{now}/")))
}

fn code_of<T>(outcome: Result<T>) -> Code {
    outcome.err().unwrap().code
}

/// Only an executor with threads takes such tasks.
type Task = Pin<Box<dyn Future<Output = Result<()>> + Send + 'static>>;

/// Polls a task only after its waker was called, so it hangs if that is forgotten.
fn run_all(tasks: Vec<Task>) -> Result<()> {
    struct Due(usize, mpsc::Sender<usize>);
    impl Wake for Due {
        fn wake(self: Arc<Self>) {
            let _ = self.1.send(self.0);
        }
    }
    let (sender, due) = mpsc::channel();
    let mut tasks: HashMap<_, _> = tasks.into_iter().enumerate().collect();
    tasks.keys().for_each(|&number| sender.send(number).unwrap());
    while !tasks.is_empty() {
        let number = due.recv().unwrap();
        let Some(task) = tasks.get_mut(&number) else { continue };
        let waker = Waker::from(Arc::new(Due(number, sender.clone())));
        if task.as_mut().poll(&mut Context::from_waker(&waker))?.is_ready() {
            tasks.remove(&number);
        }
    }
    Ok(())
}

#[test]
#[ignore = "needs a cluster at SLUICE_CLUSTER"]
fn many_tasks_share_one_thread_and_a_full_session() -> Result<()> {
    let (session, prefix) =
        open(SessionOptions { inflight_bytes_max: Some(50_000), ..Default::default() })?;
    let log = session.open_group(&format!("{prefix}wal")).wait()?;
    let writer = session.writer(log).wait()?;
    let mut tail = session.tail(log, Checkpoint::default());
    let mut consumer = session.consumer(log, &prefix, &ConsumerOptions::default())?;
    let mut feed = session.follow(&prefix, &FollowOptions::default()).wait()?;
    let mut tasks: Vec<Task> = vec![Box::pin(async move {
        let mut numbers = Vec::new();
        while numbers.len() < 1000 {
            let entry = tail.next_entry().await?.unwrap();
            numbers.push(u32::from_le_bytes(entry.records()?[0].try_into().unwrap()));
        }
        numbers.sort();
        assert!(numbers.into_iter().eq(0..1000));
        assert_eq!(consumer.next_batch().await?.offset.group, log);
        consumer.seek(log, 1).await?;
        assert!(matches!(feed.next_event().await?.change, Change::Created));
        Ok(())
    })];
    for number in 0..1000u32 {
        let writer = writer.clone();
        tasks.push(Box::pin(async move {
            match number % 2 {
                0 => writer.append(number.to_le_bytes()).await?,
                _ => writer.append_atomic(&[number.to_le_bytes()]).await?,
            };
            writer.check_owner().await
        }));
    }
    run_all(tasks)
}

#[test]
#[ignore = "needs a cluster at SLUICE_CLUSTER"]
fn entries_and_outcomes_outlive_their_session() -> Result<()> {
    let (session, prefix) =
        open(SessionOptions { compression: Compression::Lz4, ..Default::default() })?;
    let log = session.open_group(&format!("{prefix}log")).wait()?;
    let index = session.append(log, "").wait()?;
    let batch = session.read(log, index, 10).wait()?;
    assert_eq!(session.end(log).wait()?, batch.after(&batch.entries[0]).next);
    let later = session.submit(log, "later")?;
    drop(session);
    assert_eq!(later.wait()?, index + 1);
    assert_eq!(batch.entries[0].records()?, [b""]);
    assert!(batch.entries[0].time() > SystemTime::now() - Duration::from_secs(3600));
    Ok(())
}

#[test]
#[ignore = "needs a cluster at SLUICE_CLUSTER"]
fn names_options_and_owners() -> Result<()> {
    let (session, prefix) = open(SessionOptions::default())?;
    assert_eq!(code_of(session.open_group("a\0b").wait()), Code::INVALID_REQUEST);
    assert_eq!(code_of(Session::open("")), Code::INVALID_REQUEST);
    let names = [format!("{prefix}a"), format!("{prefix}b")];
    let (a, b) = (session.open_group(&names[0]).wait()?, session.open_group(&names[1]).wait()?);
    let named = [(&names[0], a), (&names[1], b)]
        .map(|(name, group)| NamedGroup { name: name.clone(), group });
    assert_eq!(session.logs(&prefix).wait()?, named);
    assert_eq!(session.logs_after(&prefix, &names[0], 1).wait()?, named[1..]);
    session
        .set_group_options(a, GroupOptionsChange { writer_only: Some(true), ..Default::default() })
        .wait()?;
    let lease = Duration::from_secs(60);
    let writer = session
        .acquire(a, "db-7", &AcquireOptions { lease: Some(lease), ..Default::default() })
        .wait()?;
    writer
        .set_options(GroupOptionsChange { consumer_bytes_max: Some(1 << 30), ..Default::default() })
        .wait()?;
    let options = session.group_options(a).wait()?;
    assert_eq!((options.writer_only, options.consumer_bytes_max), (true, 1 << 30));
    let tenure = session.tenure(a).wait()?;
    assert_eq!((&*tenure.owner, tenure.token, tenure.lease), ("db-7", writer.token(), lease));
    assert!((1..=writer.append("first").wait()?.first).contains(&writer.end()));
    assert_eq!(code_of(session.delete_group(a).wait()), Code::FENCED);
    writer.delete_group().wait()?;
    session.delete_named_group(&names[1]).wait()?;
    assert_eq!(code_of(session.find_group(&names[1]).wait()), Code::UNKNOWN_GROUP);
    session.close()
}

#[test]
#[ignore = "needs a cluster at SLUICE_CLUSTER"]
fn a_standby_and_a_shared_consumer() -> Result<()> {
    let (session, prefix) = open(SessionOptions::default())?;
    let name = format!("{prefix}wal");
    let log = session.open_group(&name).wait()?;
    let writer = session.writer(log).wait()?;
    let (first, mut foreign) =
        (writer.append("a").wait()?.checkpoint, writer.append("b").wait()?.checkpoint);
    foreign.sequence += 100;
    let (checkpoints, standby) = ([(name.clone(), foreign)].into(), Some("db-2".into()));
    let mut feed = session
        .follow(&prefix, &FollowOptions { checkpoints, standby, ..Default::default() })
        .wait()?;
    loop {
        let event = feed.next_event().wait()?;
        match &event.change {
            Change::Lost(error) if error.code == Code::CONFLICT => feed.seek(&name, first)?,
            Change::Records { entries, .. } => {
                assert_eq!(entries[0].data(), b"b");
                break feed.confirm(&event)?;
            }
            other => assert!(matches!(other, Change::Free), "{other:?}"),
        }
    }
    drop(feed);
    let standby = Standby { prefix: prefix.clone(), name: "db-2".into(), keep_bytes: 1 << 30 };
    assert_eq!(session.standbys().wait()?, [standby]);
    session.forget_standby(&prefix, "db-2").wait()?;

    let mut consumer = session.shared_consumer(&[log], &prefix, &ConsumerOptions::default())?;
    let batch = consumer.next_batch().wait()?;
    consumer.commit(batch.after(&batch.entries[0])).wait()?;
    assert_eq!(consumer.logs().wait()?, [log]);
    assert_eq!(session.offsets(&prefix).wait()?[0].next, first.index + 1);
    session.forget(&prefix).wait()
}
