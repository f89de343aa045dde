use crate::queue::{call, continued};
use crate::{Batch, Checkpoint, Entry, Group, Pending, Result, Session, Wait};

/// A replay that is dropped keeps its request open for so long.
const TAIL_WAIT_MS: u32 = 10_000;

/// The entries behind a checkpoint: exactly those, or an error. As an iterator it blocks.
///
/// `TRIMMED`: some of them are deleted. `CONFLICT`: the log does not have the checkpoint's record.
/// After a temporary error you can go on. After another one the iterator ends.
#[must_use]
pub struct Replay {
    session: Session,
    group: Group,
    after: Checkpoint,
    wait_ms: u32,
    open: Option<Pending<Batch>>,
    unread: std::vec::IntoIter<Entry>,
    has_failed: bool,
}

impl Session {
    /// Ends behind all entries that were acknowledged before its end.
    pub fn replay(&self, group: Group, after: Checkpoint) -> Replay {
        let (session, unread) = (self.clone(), Default::default());
        Replay { session, group, after, wait_ms: 0, open: None, unread, has_failed: false }
    }

    /// Is a replay that waits for further entries, as a standby does.
    pub fn tail(&self, group: Group, after: Checkpoint) -> Replay {
        Replay { wait_ms: TAIL_WAIT_MS, ..self.replay(group, after) }
    }
}

impl Replay {
    /// Returns `None` at the end. Dropping the future loses no entry.
    pub async fn next_entry(&mut self) -> Result<Option<Entry>> {
        while self.unread.as_slice().is_empty() {
            let (session, after) = (&self.session, self.after.raw());
            let begin =
                || call!(Batch::of, sluice_replay(session.raw(), self.group, &after, self.wait_ms));
            let entries = continued(&mut self.open, begin).await?.entries;
            match entries.last() {
                Some(last) => self.after = last.checkpoint(),
                None if self.wait_ms == 0 => break,
                None => {}
            }
            self.unread = entries.into_iter();
        }
        Ok(self.unread.next())
    }
}

impl Iterator for Replay {
    type Item = Result<Entry>;

    fn next(&mut self) -> Option<Result<Entry>> {
        if self.has_failed {
            return None;
        }
        self.next_entry().wait().inspect_err(|error| self.has_failed = !error.temporary).transpose()
    }
}
