use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::convert::slice;
use crate::library::{check, lib};
use crate::queue::Event;
use crate::raw::{sluice_checkpoint, sluice_entry, sluice_offset, sluice_record};
use crate::{Group, Result};

/// Names a record of a log, also in a copy or after a restore. Store all three numbers atomically
/// with your state. The default lies before the first record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Checkpoint {
    pub index: u64,
    pub term: u64,
    pub sequence: u64,
}

impl Checkpoint {
    pub(crate) fn of(raw: sluice_checkpoint) -> Self {
        Self { index: raw.index, term: raw.term, sequence: raw.sequence }
    }

    pub(crate) fn raw(self) -> sluice_checkpoint {
        sluice_checkpoint { index: self.index, term: self.term, sequence: self.sequence }
    }
}

/// What one append has added to a log. It keeps the memory of its whole batch.
#[derive(Clone)]
pub struct Entry {
    raw: *const sluice_entry,
    _event: Arc<Event>,
}

// SAFETY: `raw` points into the event, which does not change.
unsafe impl Send for Entry {}
// SAFETY: As above.
unsafe impl Sync for Entry {}

impl Entry {
    /// # Safety
    /// The entries must belong to `event`.
    pub(crate) unsafe fn all(
        event: &Arc<Event>,
        first: *const sluice_entry,
        count: usize,
    ) -> Vec<Self> {
        // SAFETY: See above.
        let all = unsafe { slice(first, count) };
        all.iter().map(|raw| Self { raw, _event: event.clone() }).collect()
    }

    fn raw(&self) -> &sluice_entry {
        // SAFETY: It lives as long as the event.
        unsafe { &*self.raw }
    }

    /// Of its first record.
    pub fn index(&self) -> u64 {
        self.raw().index
    }

    /// When the leader took it.
    pub fn time(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_nanos(self.raw().time_ns)
    }

    /// All of its bytes. An atomic append has several [records](Self::records) in them.
    pub fn data(&self) -> &[u8] {
        // SAFETY: They live as long as the event.
        unsafe { slice(self.raw().data.cast(), self.raw().size) }
    }

    /// Its one record, or those of an atomic append. `BAD_CONTENT`: that has a foreign encoding.
    pub fn records(&self) -> Result<Vec<&[u8]>> {
        if self.raw().records == 0 {
            return Ok(vec![self.data()]);
        }
        let (mut all, mut count) = (vec![sluice_record::default(); self.raw().records as usize], 0);
        // SAFETY: There is room for so many, and they point into the entry's data.
        unsafe {
            check((lib().sluice_entry_split)(self.raw, all.as_mut_ptr(), all.len(), &mut count))?;
            Ok(all[..count].iter().map(|record| slice(record.data.cast(), record.size)).collect())
        }
    }

    /// Of its last record. A replay from there continues behind this entry.
    pub fn checkpoint(&self) -> Checkpoint {
        let mut found = sluice_checkpoint::default();
        // SAFETY: Both pointers are valid.
        unsafe { (lib().sluice_entry_checkpoint)(self.raw, &mut found) };
        Checkpoint::of(found)
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "Entry {{ index: {}, data: b\"{}\" }}",
            self.index(),
            self.data().escape_ascii()
        )
    }
}

/// The place of a consumer in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offset {
    pub group: Group,
    /// The first entry that is not done.
    pub next: u64,
    /// Rises each time the log gets an owner under the consumer's name.
    pub token: u64,
}

impl Offset {
    pub(crate) fn of(raw: &sluice_offset) -> Self {
        Self { group: raw.group, next: raw.next, token: raw.token }
    }
}

/// Entries of one log, in order.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Batch {
    pub entries: Vec<Entry>,
    /// Behind the last entry.
    pub offset: Offset,
    /// With `skip_trimmed`: the number of deleted indexes before this batch.
    pub skipped: u64,
    /// With `rewind`: other entries may have had these indexes before.
    pub rewound: bool,
    /// With `skip_deleted`: the log `offset.group` is deleted.
    pub deleted: bool,
}

impl Batch {
    pub(crate) fn of(event: Event) -> Self {
        let event = Arc::new(event);
        Self {
            // SAFETY: They are its own.
            entries: unsafe { Entry::all(&event, event.entries, event.entry_count) },
            offset: Offset::of(&event.offset),
            skipped: event.skipped,
            rewound: event.rewound != 0,
            deleted: event.deleted != 0,
        }
    }

    /// The offset behind one of its entries, to commit a part of the batch.
    pub fn after(&self, entry: &Entry) -> Offset {
        Offset { next: entry.checkpoint().index + 1, ..self.offset }
    }
}
