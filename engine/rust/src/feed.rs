use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use crate::convert::{FOREVER, Texts, slice, string};
use crate::library::{Owned, check, lib};
use crate::queue::{Event, call, continued};
use crate::raw::{self, sluice_feed, sluice_feed_options, sluice_log_checkpoint, sluice_log_event};
use crate::{Checkpoint, Code, Entry, Error, Group, Pending, Result, Session};

#[derive(Clone, Debug, Default)]
pub struct FollowOptions {
    /// Where to go on, by the name of the log. Other logs begin at their beginning.
    pub checkpoints: HashMap<String, Checkpoint>,
    /// The name of a standby. Trims then wait for [`Feed::confirm`], also while it is away.
    pub standby: Option<String>,
    /// They no longer wait for a log that is larger than this. The default is 1 GiB.
    pub keep_bytes: Option<u64>,
    pub read_ahead_bytes: Option<u64>,
}

/// The events of one name come in order. Use `group` for other calls, because a name can move.
#[derive(Clone, Debug)]
pub struct LogEvent {
    pub name: String,
    pub group: Group,
    pub change: Change,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Change {
    /// The log is new, or has no checkpoint in the options.
    Created,
    /// Its next entries, and the index behind them.
    Records { entries: Vec<Entry>, next: u64 },
    /// The log was deleted or renamed.
    Deleted,
    /// All records of earlier owners have come.
    OwnerChanged { owner: String, token: u64 },
    /// Nobody has acquired the log, or its owner's lease has run out.
    Free,
    /// The feed cannot go on behind the log's checkpoint. The log waits for [`Feed::seek`].
    Lost(Error),
}

/// # Safety
/// `raw` must belong to `event`. It returns nothing for a kind that a later library has added.
unsafe fn log_event(event: &Arc<Event>, raw: &sluice_log_event) -> Option<LogEvent> {
    // SAFETY: See above. An absent text is empty.
    unsafe {
        let change = match raw.kind {
            raw::SLUICE_LOG_CREATED => Change::Created,
            raw::SLUICE_LOG_RECORDS => Change::Records {
                entries: Entry::all(event, raw.entries, raw.entry_count),
                next: raw.next,
            },
            raw::SLUICE_LOG_DELETED => Change::Deleted,
            raw::SLUICE_LOG_OWNER_CHANGED => {
                Change::OwnerChanged { owner: string(raw.owner), token: raw.token }
            }
            raw::SLUICE_LOG_FREE => Change::Free,
            raw::SLUICE_LOG_LOST => Change::Lost(Error::new(Code(raw.code), string(raw.message))),
            _ => return None,
        };
        Some(LogEvent { name: string(raw.name), group: raw.group, change })
    }
}

fn log_events(event: Event) -> VecDeque<LogEvent> {
    let event = Arc::new(event);
    // SAFETY: They are its own.
    unsafe {
        let all = slice(event.log_events, event.log_event_count);
        all.iter().filter_map(|raw| log_event(&event, raw)).collect()
    }
}

/// A named feed for which trims wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standby {
    pub prefix: String,
    pub name: String,
    pub keep_bytes: u64,
}

/// Follows all logs under a prefix, and costs nothing while they are idle.
pub struct Feed {
    handle: Owned<sluice_feed>,
    open: Option<Pending<VecDeque<LogEvent>>>,
    unread: VecDeque<LogEvent>,
    _session: Session,
}

impl Session {
    /// `prefix` ends with `/`, or is empty for all named logs.
    pub fn follow(&self, prefix: &str, options: &FollowOptions) -> Pending<Feed> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let mut checkpoints = Vec::new();
            for (name, after) in &options.checkpoints {
                checkpoints.push(sluice_log_checkpoint {
                    name: texts.add(name)?,
                    checkpoint: after.raw(),
                });
            }
            let options = sluice_feed_options {
                size: size_of::<sluice_feed_options>(),
                prefix: texts.add(prefix)?,
                checkpoints: checkpoints.as_ptr(),
                checkpoint_count: checkpoints.len(),
                name: texts.add_optional(options.standby.as_ref())?,
                keep_bytes: options.keep_bytes.unwrap_or(0),
                read_ahead_bytes: options.read_ahead_bytes.unwrap_or(0),
            };
            let (mut handle, _session) = (Owned::null(lib().sluice_feed_free), self.clone());
            let opened = call!(drop, sluice_feed_open(self.raw(), &options, &mut handle.raw))?;
            Ok(opened.map(|()| Feed { handle, open: None, unread: VecDeque::new(), _session }))
        })
    }

    pub fn standbys(&self) -> Pending<Vec<Standby>> {
        // SAFETY: They belong to the event.
        let convert = |event: Event| unsafe {
            let standby = |raw: &raw::sluice_standby| Standby {
                prefix: string(raw.prefix),
                name: string(raw.name),
                keep_bytes: raw.keep_bytes,
            };
            slice(event.standbys, event.standby_count).iter().map(standby).collect()
        };
        Pending::of(|| call!(convert, sluice_standbys(self.raw())))
    }

    /// Trims no longer wait for it.
    pub fn forget_standby(&self, prefix: &str, name: &str) -> Pending<()> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let (prefix, name) = (texts.add(prefix)?, texts.add(name)?);
            call!(drop, sluice_standby_forget(self.raw(), prefix, name))
        })
    }
}

impl Feed {
    /// Dropping the future loses no event. After a temporary error, call it again.
    pub async fn next_event(&mut self) -> Result<LogEvent> {
        loop {
            if let Some(event) = self.unread.pop_front() {
                return Ok(event);
            }
            let handle = &self.handle;
            let begin = || call!(log_events, sluice_feed_next(handle.raw, FOREVER));
            self.unread = continued(&mut self.open, begin).await?;
        }
    }

    /// The standby has stored the event's records durably, so trims can delete them.
    pub fn confirm(&self, event: &LogEvent) -> Result<()> {
        let Change::Records { next, .. } = event.change else { return Ok(()) };
        // SAFETY: The feed is open.
        check(unsafe { (lib().sluice_feed_confirm)(self.handle.raw, event.group, next) })
    }

    /// After [`Change::Lost`]: goes on behind this checkpoint.
    pub fn seek(&self, name: &str, after: Checkpoint) -> Result<()> {
        let mut texts = Texts::default();
        // SAFETY: The feed is open, and the text is alive.
        check(unsafe { (lib().sluice_feed_seek)(self.handle.raw, texts.add(name)?, &after.raw()) })
    }
}
