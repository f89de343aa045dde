package sluice

// #cgo LDFLAGS: -ldl
// #include <dlfcn.h>
// #include "raw.h"
import "C"

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
	"unsafe"
)

const forever = math.MaxUint32

var load = sync.OnceValue(func() error {
	runtime.LockOSThread() // for dlerror
	defer runtime.UnlockOSThread()
	var pinned arguments
	defer pinned.Unpin()
	path := cmp.Or(os.Getenv("SLUICE_LIBRARY"), "libsluice.so.0")
	library := C.dlopen(pinned.text(path), C.RTLD_NOW)
	if library == nil {
		return refusal(ErrIO, C.GoString(C.dlerror())+". "+advice)
	}
	for i, name := range functionNames {
		if C.sluice_go_functions[i] = C.dlsym(library, pinned.text(name)); C.sluice_go_functions[i] == nil {
			return refusal(ErrIO, fmt.Sprintf("%s is too old: it lacks %s(). %s", path, name, advice))
		}
	}
	return nil
})

// check calls a function of the library that returns a code. The reason belongs to the thread.
func check(call func() C.int) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if code := call(); code != 0 {
		return refusal(Code(code), C.GoString(C.sluice_last_error()))
	}
	return nil
}

// arguments keeps the memory of one call in its place. Look at err before the call, and Unpin after it.
type arguments struct {
	runtime.Pinner
	err error
}

func (a *arguments) text(text string) *C.char {
	if strings.ContainsRune(text, 0) {
		a.err = refusal(ErrInvalidRequest, "a name or an option has a zero byte")
	}
	first := unsafe.StringData(text + "\x00")
	a.Pin(first)
	return (*C.char)(unsafe.Pointer(first))
}

func (a *arguments) optional(text string) *C.char {
	if text == "" {
		return nil
	}
	return a.text(text)
}

// milliseconds rounds up, because 0 means the default.
func (a *arguments) milliseconds(duration time.Duration) uint64 {
	if duration < 0 {
		a.err = refusal(ErrInvalidRequest, "a duration is negative")
	}
	return (uint64(duration) + 999_999) / 1_000_000
}

// milliseconds32 makes a duration of more than 49 days endless.
func (a *arguments) milliseconds32(duration time.Duration) C.uint32_t {
	return C.uint32_t(min(a.milliseconds(duration), forever))
}

func pointerTo(data []byte) *C.char { return (*C.char)(unsafe.Pointer(unsafe.SliceData(data))) }

func flag(isSet bool, value C.uint32_t) C.uint32_t {
	if isSet {
		return value
	}
	return 0
}
