use std::num::NonZeroU64;
use std::time::Duration;

use crate::convert::{FOREVER, Texts, milliseconds, slice};
use crate::library::{Owned, check, lib};
use crate::queue::{Event, call, continued};
use crate::raw::{self, sluice_consumer, sluice_consumer_options, sluice_offset};
use crate::{Batch, Group, Offset, Pending, Result, Session};

/// `None` means the library's default. `docs/library/sessions.md` has the rules.
#[derive(Clone, Copy, Debug, Default)]
pub struct ConsumerOptions {
    /// Begins at the end of a log that has no offset under this name.
    pub start_at_end: bool,
    /// Begins at this index, whatever offset is stored. Not for a shared consumer.
    pub from: Option<NonZeroU64>,
    /// Goes on if entries were deleted before it read them.
    pub skip_trimmed: bool,
    /// Goes on if a log has lost entries that it has read, as after a restore.
    pub rewind: bool,
    /// A shared consumer goes on with its other logs if one is deleted.
    pub skip_deleted: bool,
    /// The most entries in a batch.
    pub count_max: Option<u32>,
    pub read_ahead_bytes: Option<u64>,
    /// Shared consumers take the logs of one whose session is silent for so long.
    pub lease: Option<Duration>,
    /// They also take those of one that neither reads nor commits for so long.
    pub work_max: Option<Duration>,
    /// The offsets are deleted if no consumer of the name has run for so long.
    pub forget_after: Option<Duration>,
}

/// Reads logs under a name, in order and at least once. The cluster keeps its offsets.
pub struct Consumer {
    handle: Owned<sluice_consumer>,
    open: Option<Pending<Batch>>,
    _session: Session,
}

fn offsets_of(event: Event) -> Vec<Offset> {
    // SAFETY: They belong to the event.
    unsafe { slice(event.offsets, event.offset_count) }.iter().map(Offset::of).collect()
}

impl Session {
    /// Makes the only consumer of a log under a name, and fences the previous one.
    pub fn consumer(
        &self,
        group: Group,
        name: &str,
        options: &ConsumerOptions,
    ) -> Result<Consumer> {
        self.open_consumer(&[group], name, options, 0)
    }

    /// Makes a consumer that shares the logs with the others of its name.
    pub fn shared_consumer(
        &self,
        groups: &[Group],
        name: &str,
        options: &ConsumerOptions,
    ) -> Result<Consumer> {
        self.open_consumer(groups, name, options, raw::SLUICE_SHARED)
    }

    fn open_consumer(
        &self,
        groups: &[Group],
        name: &str,
        options: &ConsumerOptions,
        shared: u32,
    ) -> Result<Consumer> {
        let flag = |is_set, flag| if is_set { flag } else { 0 };
        let mut texts = Texts::default();
        let options = sluice_consumer_options {
            size: size_of::<sluice_consumer_options>(),
            name: texts.add(name)?,
            groups: groups.as_ptr(),
            group_count: groups.len(),
            flags: shared
                | flag(options.start_at_end, raw::SLUICE_START_AT_END)
                | flag(options.skip_trimmed, raw::SLUICE_SKIP_TRIMMED)
                | flag(options.rewind, raw::SLUICE_REWIND)
                | flag(options.skip_deleted, raw::SLUICE_SKIP_DELETED),
            count_max: options.count_max.unwrap_or(0),
            lease_ms: milliseconds(options.lease),
            work_ms_max: milliseconds(options.work_max),
            from: options.from.map_or(0, NonZeroU64::get),
            read_ahead_bytes: options.read_ahead_bytes.unwrap_or(0),
            // 0 is never.
            forget_after_ms: options
                .forget_after
                .map_or(0, |after| after.as_millis().try_into().unwrap_or(0)),
        };
        let mut handle = Owned::null(lib().sluice_consumer_free);
        // SAFETY: All pointers are valid during the call.
        check(unsafe { (lib().sluice_consumer_open)(self.raw(), &options, &mut handle.raw) })?;
        Ok(Consumer { handle, open: None, _session: self.clone() })
    }

    /// Returns the committed offsets of a name.
    pub fn offsets(&self, name: &str) -> Pending<Vec<Offset>> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let name = texts.add(name)?;
            call!(offsets_of, sluice_offsets(self.raw(), name))
        })
    }

    /// Deletes the offsets of a name. Its consumers end with `FENCED`.
    pub fn forget(&self, name: &str) -> Pending<()> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let name = texts.add(name)?;
            call!(drop, sluice_forget(self.raw(), name))
        })
    }
}

impl Consumer {
    /// Returns the next entries of one of its logs. Dropping the future loses none. After a
    /// temporary error, call it again.
    pub async fn next_batch(&mut self) -> Result<Batch> {
        loop {
            let handle = &self.handle;
            let begin = || call!(Batch::of, sluice_consumer_next(handle.raw, FOREVER));
            let batch = continued(&mut self.open, begin).await?;
            if !batch.entries.is_empty() || batch.skipped > 0 || batch.rewound || batch.deleted {
                return Ok(batch);
            }
        }
    }

    /// Stores that all entries before `offset` are done. Commits take effect in the order of the
    /// calls, so you need not wait for each. `FENCED`: the log's next owner gets them again.
    pub fn commit(&self, offset: Offset) -> Pending<()> {
        let offset = sluice_offset { next: offset.next, token: offset.token, group: offset.group };
        Pending::of(|| call!(drop, sluice_consumer_commit(self.handle.raw, &offset)))
    }

    /// Returns the logs that it owns now, once it has joined.
    pub fn logs(&self) -> Pending<Vec<Group>> {
        let convert = |event| offsets_of(event).iter().map(|offset| offset.group).collect();
        Pending::of(|| call!(convert, sluice_consumer_logs(self.handle.raw)))
    }

    /// Continues a log that it owns at `index`.
    pub async fn seek(&mut self, group: Group, index: u64) -> Result<()> {
        let sought = call!(drop, sluice_consumer_seek(self.handle.raw, group, index));
        sought?.await?;
        if let Some(earlier) = &mut self.open {
            let outcome = earlier.await;
            let is_stale = outcome.as_ref().is_ok_and(|batch| batch.offset.group == group);
            self.open = (!is_stale).then(|| Pending::done(outcome));
        }
        Ok(())
    }
}
