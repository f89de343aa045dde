use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::ptr::null_mut;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use crate::convert::{Texts, milliseconds};
use crate::library::{Owned, check, lib, load};
use crate::queue::{Event, LAST_TAG, call, dispatch};
use crate::raw::{self, sluice_session, sluice_session_options};
use crate::{Batch, Code, Error, Group, Pending, Result};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u32)]
pub enum Compression {
    #[default]
    None = raw::SLUICE_CODEC_NONE,
    Lz4 = raw::SLUICE_CODEC_LZ4,
    Zstd = raw::SLUICE_CODEC_ZSTD,
}

/// `None` means the library's default. Later versions add fields, so end with `..Default::default()`.
#[derive(Clone, Default)]
pub struct SessionOptions {
    /// Nodes of another cluster refuse the session.
    pub cluster_name: Option<String>,
    /// With `ca.crt`; and with `tls.crt` and `tls.key`, unless there is a password.
    pub tls_dir: Option<PathBuf>,
    pub user: Option<String>,
    pub password: Option<String>,
    /// Its first line is the password. Each new connection reads it again.
    pub password_file: Option<PathBuf>,
    /// Where consumers keep their offsets, if not in the cluster's default group.
    pub offsets_group: Option<Group>,
    /// How long the session tries a request. The default is 10 s.
    pub timeout: Option<Duration>,
    pub batch_bytes_max: Option<u32>,
    /// The session is full when its open appends have so many bytes.
    pub inflight_bytes_max: Option<u64>,
    pub compression: Compression,
}

/// A connection to a cluster, with two threads of its own. Clones name the same session.
///
/// It closes with its last clone, writer, feed or consumer. That blocks like [`Session::close`],
/// and prints the failure that `close` would return.
#[derive(Clone)]
pub struct Session(Arc<Open>);

struct Open {
    handle: Owned<sluice_session>,
    was_closed: AtomicBool,
}

impl Open {
    fn close(&self) -> Result<()> {
        self.was_closed.store(true, Ordering::Relaxed);
        let mut failure = null_mut();
        // SAFETY: The session is alive, and gives the event away.
        unsafe {
            let closed = check((lib().sluice_session_close)(self.handle.raw, &mut failure));
            Event::own(failure).map_or(closed, |event| event.checked().map(drop))
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        if !*self.was_closed.get_mut()
            && let Err(failure) = self.close()
        {
            eprintln!("sluice: an append has failed: {failure}");
        }
        // SAFETY: The session is alive. It is closed, so this event comes behind all others.
        unsafe { (lib().sluice_room)(self.handle.raw, LAST_TAG) };
    }
}

impl Session {
    /// `nodes` is `"host:port,host:port"`. The first request connects.
    pub fn open(nodes: &str) -> Result<Self> {
        Self::open_with(nodes, &SessionOptions::default())
    }

    pub fn open_with(nodes: &str, options: &SessionOptions) -> Result<Self> {
        fn bytes(path: &Option<PathBuf>) -> Option<&[u8]> {
            path.as_ref().map(|given| given.as_os_str().as_bytes())
        }
        let (lib, mut texts) = (load()?, Texts::default());
        let options = sluice_session_options {
            size: size_of::<sluice_session_options>(),
            nodes: texts.add(nodes)?,
            cluster_name: texts.add_optional(options.cluster_name.as_ref())?,
            tls_dir: texts.add_optional(bytes(&options.tls_dir))?,
            user: texts.add_optional(options.user.as_ref())?,
            password: texts.add_optional(options.password.as_ref())?,
            password_file: texts.add_optional(bytes(&options.password_file))?,
            has_offsets_group: options.offsets_group.is_some().into(),
            offsets_group: options.offsets_group.unwrap_or(0),
            timeout_ms: milliseconds(options.timeout),
            batch_bytes_max: options.batch_bytes_max.unwrap_or(0),
            inflight_bytes_max: options.inflight_bytes_max.unwrap_or(0),
            compression: options.compression as u64,
            when_full: raw::SLUICE_FULL_REFUSE_APPENDS,
            ..Default::default()
        };
        let mut queue = Owned::null(lib.sluice_queue_free);
        let mut session = Owned::null(lib.sluice_session_free);
        // SAFETY: All pointers are valid during the calls.
        unsafe {
            check((lib.sluice_queue_new)(usize::MAX, &mut queue.raw))?;
            check((lib.sluice_queue_relay_receipts)(queue.raw))?;
            check((lib.sluice_session_open)(&options, queue.raw, &mut session.raw))?;
        }
        thread::Builder::new()
            .name("sluice-events".into())
            .spawn(move || dispatch(queue))
            .map_err(|error| Error::new(Code::IO, format!("cannot start a thread: {error}")))?;
        Ok(Self(Arc::new(Open { handle: session, was_closed: false.into() })))
    }

    pub(crate) fn raw(&self) -> *mut sluice_session {
        self.0.handle.raw
    }

    /// Ends the session with its writers, feeds and consumers, and releases their logs. It blocks
    /// until all requests have their outcome. It returns the first failed append that you have not
    /// seen. Later calls fail with `SHUTTING_DOWN`.
    pub fn close(&self) -> Result<()> {
        self.0.close()
    }

    /// Returns the entry's index when it is committed. In a full session it first waits for room.
    pub async fn append(&self, group: Group, data: impl AsRef<[u8]>) -> Result<u64> {
        self.with_room(move || self.submit(group, &data)).await
    }

    /// Takes the entry within this call, so many can be in flight, and enter the log in order.
    /// After an error it has not: with `OVERLOADED`, await [`Session::room`] and repeat the call.
    ///
    /// If an outcome is a failure, later appends to the log fail with `SEQUENCE_GAP` until you have
    /// seen it. A task that moves between threads must take all its outcomes, or use a writer.
    pub fn submit(&self, group: Group, data: impl AsRef<[u8]>) -> Result<Pending<u64>> {
        let data = data.as_ref();
        call!(
            |event| event.index,
            sluice_append(self.raw(), group, data.as_ptr().cast(), data.len())
        )
    }

    pub(crate) async fn with_room<T>(&self, submit: impl Fn() -> Result<Pending<T>>) -> Result<T> {
        loop {
            match submit() {
                Err(refusal) if refusal.code == Code::OVERLOADED => self.room().await?,
                taken => return taken?.await,
            }
        }
    }

    /// Completes when the session is not full.
    pub fn room(&self) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_room(self.raw())))
    }

    /// Completes after all earlier appends, with the first failure that you have not seen.
    pub fn flush(&self) -> Pending<()> {
        Pending::of(|| call!(drop, sluice_flush(self.raw())))
    }

    /// Returns the size of the largest entry that this session can append.
    pub fn entry_bytes_max(&self) -> Pending<u64> {
        Pending::of(|| call!(|event| event.index, sluice_entry_bytes_max(self.raw())))
    }

    /// Reads from the index `from` on (0: the first that is kept). Continue at `offset.next`.
    pub fn read(&self, group: Group, from: u64, count_max: u32) -> Pending<Batch> {
        Pending::of(|| call!(Batch::of, sluice_read(self.raw(), group, from, count_max)))
    }

    /// Returns the index behind all entries that were acknowledged before the call.
    pub fn end(&self, group: Group) -> Pending<u64> {
        Pending::of(|| call!(|event| event.index, sluice_end(self.raw(), group)))
    }

    /// Deletes entries before `first`, and returns the first index that is kept.
    pub fn trim(&self, group: Group, first: u64) -> Pending<u64> {
        Pending::of(|| call!(|event| event.index, sluice_trim(self.raw(), group, first)))
    }
}
