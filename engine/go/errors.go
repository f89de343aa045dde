package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"fmt"
)

// Code is the kind of a failure: errors.Is(err, sluice.ErrFenced).
type Code int32

// Error returns "fenced", "too_large" and so on.
func (c Code) Error() string {
	if load() != nil {
		return fmt.Sprint("code ", int32(c))
	}
	return C.GoString(C.sluice_code_name(C.int(c)))
}

// Error is the type of each error of this package.
type Error struct {
	Err       error // a [Code], or the error of a context
	Message   string
	Unknown   bool // the request may have taken effect, so a retry can double it
	Temporary bool // the same request can succeed later
}

func (e *Error) Error() string { return "sluice: " + e.Message }
func (e *Error) Unwrap() error { return e.Err }

// refusal is the error of a request that was not taken.
func refusal(code Code, message string) error {
	return &Error{Err: code, Message: message, Temporary: code == ErrOverloaded}
}

func ended(ctx context.Context, wasTaken bool) error {
	return &Error{Err: ctx.Err(), Message: context.Cause(ctx).Error(), Unknown: wasTaken}
}

func failureOf(event *C.sluice_event) error {
	return &Error{Code(event.code), C.GoString(event.message), event.unknown != 0, event.temporary != 0}
}

func isTemporary(err error) bool { return err.(*Error).Temporary }
