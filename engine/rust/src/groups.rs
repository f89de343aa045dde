//! The names and options of logs.

use crate::convert::Texts;
use crate::queue::{Event, call};
use crate::raw::{self, sluice_group_options};
use crate::{Batch, Entry, Group, Pending, Session};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedGroup {
    pub name: String,
    pub group: Group,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupOptions {
    /// The log takes appends only from its writer.
    pub writer_only: bool,
    /// Retention waits for consumers until the log is this large.
    pub consumer_bytes_max: u64,
}

impl GroupOptions {
    pub(crate) fn of(event: Event) -> Self {
        // SAFETY: The event of such a request has them.
        let raw = unsafe { &*event.group_options };
        Self { writer_only: raw.writer_only != 0, consumer_bytes_max: raw.consumer_bytes_max }
    }
}

/// `None` leaves one of the [`GroupOptions`] as it is.
#[derive(Clone, Copy, Debug, Default)]
pub struct GroupOptionsChange {
    pub writer_only: Option<bool>,
    pub consumer_bytes_max: Option<u64>,
}

impl GroupOptionsChange {
    pub(crate) fn raw(self) -> (sluice_group_options, u32) {
        let options = sluice_group_options {
            size: size_of::<sluice_group_options>(),
            writer_only: self.writer_only.unwrap_or(false).into(),
            consumer_bytes_max: self.consumer_bytes_max.unwrap_or(0),
        };
        let fields = self.writer_only.map_or(0, |_| raw::SLUICE_SET_WRITER_ONLY)
            | self.consumer_bytes_max.map_or(0, |_| raw::SLUICE_SET_CONSUMER_BYTES_MAX);
        (options, fields)
    }
}

fn group_of(event: Event) -> Group {
    event.index as Group
}

impl Session {
    /// Returns the log with this name, and creates it if there is none. All callers get the same.
    pub fn open_group(&self, name: &str) -> Pending<Group> {
        self.open_placed_group(name, 0)
    }

    /// The same, but a new log is on 3, 5 or 7 nodes. With 0 it is on all.
    pub fn open_placed_group(&self, name: &str, replicas: u32) -> Pending<Group> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let name = texts.add(name)?;
            call!(group_of, sluice_group_open(self.raw(), name, replicas))
        })
    }

    /// Fails with `UNKNOWN_GROUP` if no log has the name.
    pub fn find_group(&self, name: &str) -> Pending<Group> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let name = texts.add(name)?;
            call!(group_of, sluice_group_find(self.raw(), name))
        })
    }

    /// Returns the logs whose names begin with `prefix`, by name.
    pub fn logs(&self, prefix: &str) -> Pending<Vec<NamedGroup>> {
        self.logs_after(prefix, "", 0)
    }

    /// Returns up to `count_max` of them (0: all), behind the name `after`.
    pub fn logs_after(
        &self,
        prefix: &str,
        after: &str,
        count_max: u32,
    ) -> Pending<Vec<NamedGroup>> {
        fn named(entry: &Entry) -> NamedGroup {
            let name = String::from_utf8_lossy(entry.data()).into_owned();
            NamedGroup { name, group: entry.index() as Group }
        }
        let mut texts = Texts::default();
        Pending::of(|| {
            let (prefix, after) = (texts.add(prefix)?, texts.add(after)?);
            let convert = |event| Batch::of(event).entries.iter().map(named).collect();
            call!(convert, sluice_logs(self.raw(), prefix, after, count_max))
        })
    }

    /// Deletes a log permanently. While it has an owner, only that writer can.
    pub fn delete_group(&self, group: Group) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_group_delete(self.raw(), group)))
    }

    /// Deletes the log that has the name now, and completes when the name is free.
    pub fn delete_named_group(&self, name: &str) -> Pending<()> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let name = texts.add(name)?;
            call!(drop, sluice_group_delete_named(self.raw(), name))
        })
    }

    pub fn group_options(&self, group: Group) -> Pending<GroupOptions> {
        Pending::of(|| call!(GroupOptions::of, sluice_group_options_get(self.raw(), group)))
    }

    /// Returns the options after the change.
    pub fn set_group_options(
        &self,
        group: Group,
        change: GroupOptionsChange,
    ) -> Pending<GroupOptions> {
        let (options, fields) = change.raw();
        Pending::of(|| {
            call!(GroupOptions::of, sluice_group_options_set(self.raw(), group, &options, fields))
        })
    }
}
