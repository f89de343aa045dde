use std::fmt;

use crate::convert::string;
use crate::library::load;

pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The kind of a failure. The constants are the usual ones, and work in a `match`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Code(pub(crate) i32);

/// Prints `fenced`, `too_large` and so on.
impl fmt::Debug for Code {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match load() {
            // SAFETY: It returns a constant text for any number.
            Ok(lib) => out.write_str(&unsafe { string((lib.sluice_code_name)(self.0)) }),
            Err(_) => write!(out, "{}", self.0),
        }
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Error {
    pub code: Code,
    pub message: String,
    /// The request may have taken effect, so a retry can double it.
    pub unknown: bool,
    /// The same request can succeed later.
    pub temporary: bool,
}

impl Error {
    /// Of a request that was not taken.
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), unknown: false, temporary: code == Code::OVERLOADED }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}

impl std::error::Error for Error {}
