package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"iter"
	"unsafe"
)

// FollowOptions has the library's default in each field that is zero.
type FollowOptions struct {
	Checkpoints    map[string]Checkpoint // where to go on, by name; other logs begin at their beginning
	Standby        string                // with a name, trims wait for [Feed.Confirm], also while it is away
	KeepBytes      uint64                // they no longer wait for a log that is larger; the default is 1 GiB
	ReadAheadBytes uint64
}

// Change is the kind of a [LogEvent]. Skip one that you do not know.
type Change uint32

const (
	Created      Change = C.SLUICE_LOG_CREATED       // the log is new, or has no checkpoint in the options
	Records      Change = C.SLUICE_LOG_RECORDS       // its next Entries
	Deleted      Change = C.SLUICE_LOG_DELETED       // it was deleted or renamed
	OwnerChanged Change = C.SLUICE_LOG_OWNER_CHANGED // Owner holds it, and all records of earlier owners have come
	Free         Change = C.SLUICE_LOG_FREE          // nobody has acquired it, or the lease has run out
	Lost         Change = C.SLUICE_LOG_LOST          // the feed cannot go on, for Err; the log waits for [Feed.Seek]
)

// LogEvent is a change of a log. Those of one name come in order.
type LogEvent struct {
	Change  Change
	Name    string
	Group   Group // use it for other calls, because a name can move to a new log
	Entries []Entry
	Owner   string
	Token   uint64
	Err     error

	next C.uint64_t
}

func logEventsOf(event *C.sluice_event) (events []LogEvent) {
	for _, raw := range unsafe.Slice(event.log_events, event.log_event_count) {
		one := LogEvent{Change(raw.kind), C.GoString(raw.name), Group(raw.group), entriesOf(raw.entries, raw.entry_count),
			C.GoString(raw.owner), uint64(raw.token), nil, raw.next}
		if raw.code != 0 {
			one.Err = refusal(Code(raw.code), C.GoString(raw.message))
		}
		events = append(events, one)
	}
	return events
}

// Standby is a named feed for which trims wait.
type Standby struct {
	Prefix, Name string
	KeepBytes    uint64
}

// Feed follows all logs under a prefix, and costs nothing while they are idle.
type Feed struct {
	*handle
	raw    *C.sluice_feed
	events stream[LogEvent]
}

// Follow takes a prefix that ends with '/', or is empty for all named logs.
func (s *Session) Follow(ctx context.Context, prefix string, options FollowOptions) (*Feed, error) {
	var pinned arguments
	defer pinned.Unpin()
	var checkpoints []C.sluice_log_checkpoint
	for name, after := range options.Checkpoints {
		checkpoints = append(checkpoints, C.sluice_log_checkpoint{pinned.text(name), *after.raw()})
	}
	pinned.Pin(unsafe.SliceData(checkpoints))
	given := C.sluice_feed_options{
		size:             C.sizeof_sluice_feed_options,
		prefix:           pinned.text(prefix),
		checkpoints:      unsafe.SliceData(checkpoints),
		checkpoint_count: C.size_t(len(checkpoints)),
		name:             pinned.optional(options.Standby),
		keep_bytes:       C.uint64_t(options.KeepBytes),
		read_ahead_bytes: C.uint64_t(options.ReadAheadBytes),
	}
	if pinned.err != nil {
		return nil, pinned.err
	}
	var raw *C.sluice_feed
	pending, err := begin(ctx, &s.handle, nothingOf, func(t tag) C.int { return C.sluice_feed_open(s.raw, t, &given, &raw) })
	if err != nil {
		return nil, err
	}
	f := &Feed{handle: s.own(func() { C.sluice_feed_free(raw) }), raw: raw}
	if _, err := pending.Wait(ctx); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Standbys returns the standbys for which trims wait.
func (s *Session) Standbys(ctx context.Context) ([]Standby, error) {
	convert := func(event *C.sluice_event) (standbys []Standby) {
		for _, raw := range unsafe.Slice(event.standbys, event.standby_count) {
			standbys = append(standbys, Standby{C.GoString(raw.prefix), C.GoString(raw.name), uint64(raw.keep_bytes)})
		}
		return standbys
	}
	return ask(ctx, &s.handle, convert, func(t tag) C.int { return C.sluice_standbys(s.raw, t) })
}

// ForgetStandby lets trims go on without it.
func (s *Session) ForgetStandby(ctx context.Context, prefix, name string) error {
	_, err := askWith(ctx, s, nothingOf, func(a *arguments) func(tag) C.int {
		prefix, name := a.text(prefix), a.text(name)
		return func(t tag) C.int { return C.sluice_standby_forget(s.raw, t, prefix, name) }
	})
	return err
}

// Next waits for an event. A context that ends loses none. After a temporary error, call it again.
func (f *Feed) Next(ctx context.Context) (LogEvent, error) {
	return f.events.next(ctx, func() (*Pending[[]LogEvent], error) {
		return begin(ctx, f.handle, logEventsOf, func(t tag) C.int { return C.sluice_feed_next(f.raw, t, forever) })
	})
}

// Events yields what Next returns. It ends after an error that is not temporary.
func (f *Feed) Events(ctx context.Context) iter.Seq2[LogEvent, error] { return all(ctx, f.Next) }

// Confirm says that the standby has stored the event's records durably, so trims can delete them.
func (f *Feed) Confirm(event LogEvent) error {
	if event.Change != Records {
		return nil
	}
	return f.use(func() C.int { return C.sluice_feed_confirm(f.raw, C.uint32_t(event.Group), event.next) })
}

// Seek goes on behind this checkpoint in a log that is [Lost].
func (f *Feed) Seek(name string, after Checkpoint) error {
	var pinned arguments
	defer pinned.Unpin()
	text := pinned.text(name)
	if pinned.err != nil {
		return pinned.err
	}
	return f.use(func() C.int { return C.sluice_feed_seek(f.raw, text, after.raw()) })
}

// Close ends the feed. A named standby stays.
func (f *Feed) Close() { f.close() }
