use std::ffi::c_int;
use std::sync::Arc;
use std::time::Duration;

use crate::convert::{FOREVER, Texts, milliseconds, string};
use crate::library::{Owned, lib};
use crate::queue::{Event, call, request};
use crate::raw::{sluice_acquire_options, sluice_writer};
use crate::{
    Checkpoint, Code, Error, Group, GroupOptions, GroupOptionsChange, Pending, Result, Session,
};

#[derive(Clone, Copy, Debug, Default)]
pub struct AcquireOptions {
    /// Others can acquire the log when this session has been silent for so long. The default is 5 s.
    pub lease: Option<Duration>,
    /// Fails with `CONFLICT` if the log is not free within this time. `None`: no limit.
    pub wait: Option<Duration>,
    /// Takes the log at once, also from a living owner.
    pub force: bool,
}

/// Who has acquired a log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tenure {
    pub owner: String,
    /// 0: nobody.
    pub token: u64,
    pub lease: Duration,
    /// Zero: the log is free.
    pub lease_left: Duration,
}

/// The place of one append in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    /// The index of its first record.
    pub first: u64,
    /// Names its last record.
    pub checkpoint: Checkpoint,
}

impl Written {
    fn of(event: Event) -> Self {
        Self { first: event.index, checkpoint: Checkpoint::of(event.checkpoint) }
    }
}

/// The one writer of a log. The log always has a prefix of the records that it has taken, each once.
///
/// The first failed outcome stops it: call [`Writer::reopen`], and replay the log. Clones name the
/// same writer, and the last one releases a log that it has acquired.
#[derive(Clone)]
pub struct Writer {
    handle: Arc<Owned<sluice_writer>>,
    session: Session,
    group: Group,
    end: u64,
}

/// `kept` lives until the outcome.
fn open(
    session: &Session,
    group: Group,
    kept: Option<Writer>,
    call: impl FnOnce(u64, &mut *mut sluice_writer) -> c_int,
) -> Result<Pending<Writer>> {
    let mut handle = Owned::null(lib().sluice_writer_free);
    let opened = request(|event| event.index, |tag| call(tag, &mut handle.raw))?;
    let session = session.clone();
    Ok(opened.map(move |end| {
        drop(kept);
        Writer { handle: Arc::new(handle), session, group, end }
    }))
}

impl Session {
    /// Opens the writer of a log, and fences all earlier ones.
    pub fn writer(&self, group: Group) -> Pending<Writer> {
        // SAFETY: The session is alive.
        let call =
            |tag, out: &mut _| unsafe { (lib().sluice_writer_open)(self.raw(), tag, group, out) };
        Pending::of(|| open(self, group, None, call))
    }

    /// Waits until the log is free, and then opens its writer. `owner` is a name for people.
    /// If you drop the future, the request lasts for one lease at most, and releases the log if it
    /// gets it.
    pub fn acquire(&self, group: Group, owner: &str, options: &AcquireOptions) -> Pending<Writer> {
        let mut texts = Texts::default();
        Pending::of(|| {
            let options = sluice_acquire_options {
                size: size_of::<sluice_acquire_options>(),
                owner: texts.add(owner)?,
                lease_ms: milliseconds(options.lease),
                wait_ms: options.wait.map_or(FOREVER, |wait| milliseconds(Some(wait))),
                force: options.force.into(),
            };
            // SAFETY: The session and the text are alive.
            open(self, group, None, |tag, out| unsafe {
                (lib().sluice_acquire)(self.raw(), tag, group, &options, out)
            })
        })
    }

    pub fn tenure(&self, group: Group) -> Pending<Tenure> {
        fn convert(event: Event) -> Tenure {
            // SAFETY: The event of this request has it.
            let (raw, owner) = unsafe { (&*event.tenure, string((*event.tenure).owner)) };
            let [lease, lease_left] =
                [raw.lease_ms, raw.lease_left_ms].map(|ms| Duration::from_millis(ms.into()));
            Tenure { owner, token: raw.token, lease, lease_left }
        }
        Pending::of(|| call!(convert, sluice_tenure_get(self.raw(), group)))
    }
}

impl Writer {
    pub fn group(&self) -> Group {
        self.group
    }

    /// The end of the log at the opening. All records of earlier writers lie before it.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Is higher than that of each earlier tenure, for fencing in other systems. It is 0 for a
    /// writer from [`Session::writer`].
    pub fn token(&self) -> u64 {
        let mut token = 0;
        // SAFETY: The writer is open.
        unsafe { (lib().sluice_writer_token)(self.handle.raw, &mut token) };
        token
    }

    /// Completes when a majority has the record on disk. In a full session it first waits for room.
    ///
    /// If you drop the future, the record may still enter the log. Replay the log then.
    pub async fn append(&self, record: impl AsRef<[u8]>) -> Result<Written> {
        self.session.with_room(move || self.submit(&record)).await
    }

    /// Appends 1 to 2^20 records, all or none. Readers get them as one entry.
    pub async fn append_atomic(&self, records: &[impl AsRef<[u8]>]) -> Result<Written> {
        self.session.with_room(|| self.submit_atomic(records)).await
    }

    /// Takes the record within this call, so many can be in flight, and enter the log in order.
    /// After an error it has not: with `OVERLOADED`, await [`Session::room`] and repeat the call.
    pub fn submit(&self, record: impl AsRef<[u8]>) -> Result<Pending<Written>> {
        let data = record.as_ref();
        call!(Written::of, sluice_writer_append(self.handle.raw, data.as_ptr().cast(), data.len()))
    }

    pub fn submit_atomic(&self, records: &[impl AsRef<[u8]>]) -> Result<Pending<Written>> {
        let mut data = Vec::new();
        for record in records.iter().map(AsRef::as_ref) {
            let size = u32::try_from(record.len())
                .map_err(|_| Error::new(Code::TOO_LARGE, "a record has 4 GiB or more"))?;
            data.extend(size.to_le_bytes());
            data.extend(record);
        }
        let (first, count) = (data.as_ptr().cast(), records.len().try_into().unwrap_or(u32::MAX));
        call!(Written::of, sluice_writer_append_atomic(self.handle.raw, first, data.len(), count))
    }

    /// Succeeds if this was still the log's writer at some moment after the call. So read your
    /// state, call this, and then answer.
    pub fn check_owner(&self) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_writer_check_owner(self.handle.raw)))
    }

    /// Stops this writer, and returns its successor. `FENCED`: another one came between.
    /// Dropping the future releases the log.
    pub fn reopen(&self) -> Pending<Writer> {
        // SAFETY: The writer is alive.
        let call =
            |tag, out: &mut _| unsafe { (lib().sluice_writer_reopen)(self.handle.raw, tag, out) };
        Pending::of(|| open(&self.session, self.group, Some(self.clone()), call))
    }

    /// Stops this writer. After its appends, the next one can acquire the log at once.
    pub fn release(&self) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_writer_release(self.handle.raw)))
    }

    /// Deletes what a replay from `saved` does not need, and returns the first index that is kept.
    /// This and the next two calls are fenced like appends.
    pub fn trim(&self, saved: Checkpoint) -> Pending<u64> {
        Pending::of(|| {
            call!(|event| event.index, sluice_writer_trim(self.handle.raw, &saved.raw()))
        })
    }

    pub fn set_options(&self, change: GroupOptionsChange) -> Pending<GroupOptions> {
        let (options, fields) = change.raw();
        Pending::of(|| {
            call!(GroupOptions::of, sluice_writer_options_set(self.handle.raw, &options, fields))
        })
    }

    pub fn delete_group(&self) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_writer_group_delete(self.handle.raw)))
    }
}
