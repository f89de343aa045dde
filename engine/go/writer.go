package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"encoding/binary"
	"math"
	"time"
)

// AcquireOptions has the library's default in each field that is zero.
type AcquireOptions struct {
	Lease  time.Duration // others can acquire the log when this session has been silent for so long; the default is 5 s
	NoWait bool          // fails with [ErrConflict] if the log is not free
	Force  bool          // takes the log at once, also from a living owner
}

// Tenure says who has acquired a log.
type Tenure struct {
	Owner     string
	Token     uint64 // 0: nobody
	Lease     time.Duration
	LeaseLeft time.Duration // 0: the log is free
}

// Written is the place of one append in the log.
type Written struct {
	First      uint64     // the index of its first record
	Checkpoint Checkpoint // names its last record
}

func writtenOf(event *C.sluice_event) Written {
	return Written{uint64(event.index), checkpointOf(event.checkpoint)}
}

// Writer is the one writer of a log. The log always has a prefix of the records that it has taken,
// each once. The first failed outcome stops it: call Reopen, and replay the log.
type Writer struct {
	*handle
	raw        *C.sluice_writer
	group      Group
	end, token uint64
}

func openWriter(ctx context.Context, from *handle, group Group, call func(tag, **C.sluice_writer) C.int) (*Writer, error) {
	var raw *C.sluice_writer
	pending, err := begin(ctx, from, indexOf, func(t tag) C.int { return call(t, &raw) })
	if err != nil {
		return nil, err
	}
	w := &Writer{handle: from.session.own(func() { C.sluice_writer_free(raw) }), raw: raw, group: group}
	if w.end, err = pending.Wait(ctx); err == nil {
		var token C.uint64_t
		err = w.use(func() C.int { return C.sluice_writer_token(raw, &token) })
		w.token = uint64(token)
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

// Writer opens the writer of a log, and fences all earlier ones.
func (s *Session) Writer(ctx context.Context, group Group) (*Writer, error) {
	return openWriter(ctx, &s.handle, group, func(t tag, out **C.sluice_writer) C.int {
		return C.sluice_writer_open(s.raw, t, C.uint32_t(group), out)
	})
}

// Acquire waits until the log is free, and then opens its writer. owner is a name for people. After the
// context has ended, the request lasts for one lease at most, and releases the log if it gets it.
func (s *Session) Acquire(ctx context.Context, group Group, owner string, options AcquireOptions) (*Writer, error) {
	var pinned arguments
	defer pinned.Unpin()
	given := C.sluice_acquire_options{
		size:     C.sizeof_sluice_acquire_options,
		owner:    pinned.text(owner),
		lease_ms: pinned.milliseconds32(options.Lease),
		wait_ms:  flag(!options.NoWait, forever),
		force:    C.uint64_t(flag(options.Force, 1)),
	}
	if pinned.err != nil {
		return nil, pinned.err
	}
	return openWriter(ctx, &s.handle, group, func(t tag, out **C.sluice_writer) C.int {
		return C.sluice_acquire(s.raw, t, C.uint32_t(group), &given, out)
	})
}

// Tenure returns who owns a log.
func (s *Session) Tenure(ctx context.Context, group Group) (Tenure, error) {
	convert := func(event *C.sluice_event) Tenure {
		raw := event.tenure
		return Tenure{C.GoString(raw.owner), uint64(raw.token), time.Duration(raw.lease_ms) * time.Millisecond,
			time.Duration(raw.lease_left_ms) * time.Millisecond}
	}
	return ask(ctx, &s.handle, convert, func(t tag) C.int { return C.sluice_tenure_get(s.raw, t, C.uint32_t(group)) })
}

// Group returns its log.
func (w *Writer) Group() Group { return w.group }

// End returns the end of the log at the opening. All records of earlier writers lie before it.
func (w *Writer) End() uint64 { return w.end }

// Token is higher than that of each earlier tenure, for fencing in other systems. It is 0 for a
// writer from [Session.Writer].
func (w *Writer) Token() uint64 { return w.token }

// Append returns when a majority has the record on disk. If the context ends and the error is
// Unknown, the record may still enter the log, and the writer goes on. Replay the log then.
func (w *Writer) Append(ctx context.Context, record []byte) (Written, error) {
	pending, err := w.Submit(ctx, record)
	return outcome(ctx, pending, err)
}

// AppendAtomic appends 1 to 2^20 records, all or none. Readers get them as one entry.
func (w *Writer) AppendAtomic(ctx context.Context, records ...[]byte) (Written, error) {
	pending, err := w.SubmitAtomic(ctx, records...)
	return outcome(ctx, pending, err)
}

// Submit takes a copy of the record, so many can be in flight, and enter the log in order. In a full
// session it first waits for room. After an error it has not taken the record, and the writer goes on.
func (w *Writer) Submit(ctx context.Context, record []byte) (*Pending[Written], error) {
	return beginWithRoom(ctx, w.handle, writtenOf, func(t tag) C.int {
		return C.sluice_writer_append(w.raw, t, pointerTo(record), C.size_t(len(record)))
	})
}

// SubmitAtomic is Submit for the records of AppendAtomic.
func (w *Writer) SubmitAtomic(ctx context.Context, records ...[]byte) (*Pending[Written], error) {
	var data []byte
	for _, record := range records {
		if uint64(len(record)) > math.MaxUint32 {
			return nil, refusal(ErrTooLarge, "a record has 4 GiB or more")
		}
		data = append(binary.LittleEndian.AppendUint32(data, uint32(len(record))), record...)
	}
	count := C.uint32_t(min(len(records), math.MaxInt32))
	return beginWithRoom(ctx, w.handle, writtenOf, func(t tag) C.int {
		return C.sluice_writer_append_atomic(w.raw, t, pointerTo(data), C.size_t(len(data)), count)
	})
}

// CheckOwner succeeds if this was still the log's writer at some moment after the call. So read your
// state, call this, and then answer.
func (w *Writer) CheckOwner(ctx context.Context) error {
	return do(ctx, w.handle, func(t tag) C.int { return C.sluice_writer_check_owner(w.raw, t) })
}

// Reopen stops this writer, and returns its successor. Close this one afterwards. [ErrFenced]: another
// writer came between. If the context ends first, the log is released.
func (w *Writer) Reopen(ctx context.Context) (*Writer, error) {
	return openWriter(ctx, w.handle, w.group, func(t tag, out **C.sluice_writer) C.int {
		return C.sluice_writer_reopen(w.raw, t, out)
	})
}

// Release stops this writer. After its appends, the next one can acquire the log at once.
func (w *Writer) Release(ctx context.Context) error {
	return do(ctx, w.handle, func(t tag) C.int { return C.sluice_writer_release(w.raw, t) })
}

// Trim deletes what a replay from saved does not need, and returns the first index that is kept.
func (w *Writer) Trim(ctx context.Context, saved Checkpoint) (uint64, error) {
	return ask(ctx, w.handle, indexOf, func(t tag) C.int { return C.sluice_writer_trim(w.raw, t, saved.raw()) })
}

// SetOptions is [Session.SetGroupOptions], but fenced like an append.
func (w *Writer) SetOptions(ctx context.Context, change GroupOptionsChange) (GroupOptions, error) {
	options, fields := change.raw()
	return ask(ctx, w.handle, groupOptionsOf, func(t tag) C.int { return C.sluice_writer_options_set(w.raw, t, &options, fields) })
}

// DeleteGroup is [Session.DeleteGroup], but fenced like an append.
func (w *Writer) DeleteGroup(ctx context.Context) error {
	return do(ctx, w.handle, func(t tag) C.int { return C.sluice_writer_group_delete(w.raw, t) })
}

// Close frees the writer. It cancels no append and does not wait. The session then releases a log
// that it has acquired.
func (w *Writer) Close() { w.close() }
