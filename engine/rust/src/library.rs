//! Loads `libsluice.so.0`, and owns its objects.

use std::ffi::{CStr, CString, OsString, c_char, c_int, c_void};
use std::os::unix::ffi::OsStringExt;
use std::sync::OnceLock;

use crate::convert::string;
use crate::raw::{ADVICE, Functions};
use crate::{Code, Error, Result};

unsafe extern "C" {
    fn dlopen(path: *const c_char, flags: c_int) -> *mut c_void;
    fn dlsym(library: *mut c_void, name: *const c_char) -> *mut c_void;
    fn dlerror() -> *const c_char;
}
const RTLD_NOW: c_int = 2;

macro_rules! functions {
    ($($name:ident: $kind:ty,)*) => {
        pub struct Functions { $(pub $name: $kind,)* }

        impl Functions {
            /// # Safety
            /// `find` must return the function of `sluice.h` with this name.
            pub unsafe fn find(
                find: impl Fn(&str) -> Result<*mut c_void, String>,
            ) -> Result<Self, String> {
                Ok(Self { $($name: {
                    let address = find(stringify!($name))?;
                    // SAFETY: The type is generated from the function's declaration.
                    unsafe { std::mem::transmute::<*mut c_void, $kind>(address) }
                },)* })
            }
        }
    };
}
pub(crate) use functions;

fn open(path: &CStr) -> Result<Functions, String> {
    // SAFETY: The library stays loaded, and a released name keeps its declaration for ever.
    unsafe {
        let library = dlopen(path.as_ptr(), RTLD_NOW);
        if library.is_null() {
            return Err(string(dlerror()));
        }
        Functions::find(|name| {
            let address = dlsym(library, format!("{name}\0").as_ptr().cast());
            if address.is_null() {
                return Err(format!("{} is too old: it lacks {name}()", path.to_string_lossy()));
            }
            Ok(address)
        })
    }
}

pub fn load() -> Result<&'static Functions> {
    static LOADED: OnceLock<Result<Functions>> = OnceLock::new();
    let loaded = LOADED.get_or_init(|| {
        let path = std::env::var_os("SLUICE_LIBRARY").filter(|path| !path.is_empty());
        let path = CString::new(path.map_or(b"libsluice.so.0".into(), OsString::into_vec));
        open(&path.expect("a variable has no zero byte"))
            .map_err(|problem| Error::new(Code::IO, format!("{problem}. {ADVICE}")))
    });
    loaded.as_ref().map_err(Error::clone)
}

/// For code that only runs once a session was opened.
pub fn lib() -> &'static Functions {
    load().expect("a session has loaded the library")
}

/// Takes what a function of the library has just returned on this thread.
pub fn check(code: c_int) -> Result<()> {
    if code == 0 {
        return Ok(());
    }
    // SAFETY: The text is valid until the thread's next failure.
    Err(Error::new(Code(code), unsafe { string((lib().sluice_last_error)()) }))
}

/// An object of the library. It can be null until a call has set `raw`.
pub struct Owned<T> {
    pub raw: *mut T,
    free: unsafe extern "C" fn(*mut T),
}

// SAFETY: Any thread may call any function, and free an object that no other thread uses.
unsafe impl<T> Send for Owned<T> {}
// SAFETY: As above.
unsafe impl<T> Sync for Owned<T> {}

impl<T> Owned<T> {
    pub fn null(free: unsafe extern "C" fn(*mut T)) -> Self {
        Self { raw: std::ptr::null_mut(), free }
    }
}

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        // SAFETY: Nothing else owns it, and each of these functions takes null.
        unsafe { (self.free)(self.raw) }
    }
}
