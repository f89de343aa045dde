//! The client of Sluice, a replicated log: sessions, named logs, fenced writers, replays, feeds
//! and consumers. `docs/library/wal.md` in Sluice's repository explains them.
//!
//! Each call that asks the cluster is a future, which works with any executor. Without one, call
//! [`Wait::wait`].
//!
//! ```no_run
//! use sluice::{AcquireOptions, Checkpoint, Session, Wait};
//!
//! # fn main() -> sluice::Result<()> {
//! let session = Session::open("10.0.0.1:7000,10.0.0.2:7000")?;
//! let log = session.open_group("orders-wal").wait()?;
//! let writer = session.acquire(log, "db-7", &AcquireOptions::default()).wait()?;
//! for entry in session.replay(log, Checkpoint::default()) {
//!     println!("{:?}", entry?.records()?);
//! }
//! writer.append("a record").wait()?;
//! session.close()
//! # }
//! ```
//!
//! The first session loads `libsluice.so.0`, which does the batching, the retries and the fencing.
//! The variable `SLUICE_LIBRARY` can name its path.

mod consumer;
mod convert;
mod entry;
mod error;
mod feed;
mod groups;
mod library;
mod queue;
#[rustfmt::skip]
mod raw;
mod replay;
mod session;
mod wait;
mod writer;

pub use consumer::{Consumer, ConsumerOptions};
pub use entry::{Batch, Checkpoint, Entry, Offset};
pub use error::{Code, Error, Result};
pub use feed::{Change, Feed, FollowOptions, LogEvent, Standby};
pub use groups::{GroupOptions, GroupOptionsChange, NamedGroup};
pub use queue::Pending;
pub use replay::Replay;
pub use session::{Compression, Session, SessionOptions};
pub use wait::Wait;
pub use writer::{AcquireOptions, Tenure, Writer, Written};

/// The number of a log. It is never used again for another log.
pub type Group = u32;
