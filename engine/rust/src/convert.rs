//! Between the values of Rust and those of C.

use std::ffi::{CStr, CString, c_char};
use std::time::Duration;

use crate::{Code, Error, Result};

pub const FOREVER: u32 = u32::MAX;

/// Rounds up, because 0 means the default. `None` does too.
pub fn milliseconds(duration: Option<Duration>) -> u32 {
    let count = duration.map_or(0, |given| given.as_nanos().div_ceil(1_000_000).max(1));
    count.try_into().unwrap_or(FOREVER)
}

/// # Safety
/// `text` must end with a zero byte.
pub unsafe fn string(text: *const c_char) -> String {
    // SAFETY: See above.
    unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned()
}

/// # Safety
/// `first` must point to `count` items that live for `'a`. Without any it can be null.
pub unsafe fn slice<'a, T>(first: *const T, count: usize) -> &'a [T] {
    // SAFETY: See above.
    if count == 0 { &[] } else { unsafe { std::slice::from_raw_parts(first, count) } }
}

/// Keeps the texts of one call.
#[derive(Default)]
pub struct Texts(Vec<CString>);

impl Texts {
    pub fn add(&mut self, text: impl AsRef<[u8]>) -> Result<*const c_char> {
        let text = CString::new(text.as_ref()).map_err(|_| {
            Error::new(Code::INVALID_REQUEST, "a name or an option has a zero byte")
        })?;
        self.0.push(text);
        Ok(self.0[self.0.len() - 1].as_ptr())
    }

    pub fn add_optional(&mut self, text: Option<impl AsRef<[u8]>>) -> Result<*const c_char> {
        text.map_or(Ok(std::ptr::null()), |given| self.add(given))
    }
}

#[test]
fn a_duration_is_never_taken_for_the_default() {
    assert_eq!(milliseconds(None), 0);
    assert_eq!(milliseconds(Some(Duration::ZERO)), 1);
    assert_eq!(milliseconds(Some(Duration::from_micros(1001))), 2);
    assert_eq!(milliseconds(Some(Duration::MAX)), FOREVER);
}
