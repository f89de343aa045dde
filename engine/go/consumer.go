package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"iter"
	"slices"
	"time"
	"unsafe"
)

// ConsumerOptions has the library's default in each field that is zero. docs/library/sessions.md has the rules.
type ConsumerOptions struct {
	StartAtEnd     bool   // begins at the end of a log that has no offset under this name
	From           uint64 // begins at this index, whatever offset is stored; not for a shared consumer
	SkipTrimmed    bool   // goes on if entries were deleted before it read them
	Rewind         bool   // goes on if a log has lost entries that it has read, as after a restore
	SkipDeleted    bool   // a shared consumer goes on with its other logs if one is deleted
	CountMax       uint32 // the most entries in a batch
	ReadAheadBytes uint64
	Lease          time.Duration // shared consumers take the logs of one whose session is silent for so long
	WorkMax        time.Duration // they also take those of one that neither reads nor commits for so long
	ForgetAfter    time.Duration // the offsets are deleted if no consumer of the name has run for so long
}

// Consumer reads logs under a name, in order and at least once. The cluster keeps its offsets.
type Consumer struct {
	*handle
	raw     *C.sluice_consumer
	batches stream[Batch]
}

// Consumer makes the only consumer of a log under a name, and fences the previous one.
func (s *Session) Consumer(group Group, name string, options ConsumerOptions) (*Consumer, error) {
	return s.openConsumer([]Group{group}, name, options, 0)
}

// SharedConsumer makes a consumer that shares the logs with the others of its name.
func (s *Session) SharedConsumer(groups []Group, name string, options ConsumerOptions) (*Consumer, error) {
	return s.openConsumer(groups, name, options, C.SLUICE_SHARED)
}

func (s *Session) openConsumer(groups []Group, name string, options ConsumerOptions, shared C.uint32_t) (*Consumer, error) {
	var pinned arguments
	defer pinned.Unpin()
	groups = slices.Clone(groups) // cgo refuses an array that lies in one struct with a pointer
	pinned.Pin(unsafe.SliceData(groups))
	given := C.sluice_consumer_options{
		size:        C.sizeof_sluice_consumer_options,
		name:        pinned.text(name),
		groups:      (*C.uint32_t)(unsafe.SliceData(groups)),
		group_count: C.size_t(len(groups)),
		flags: shared | flag(options.StartAtEnd, C.SLUICE_START_AT_END) | flag(options.SkipTrimmed, C.SLUICE_SKIP_TRIMMED) |
			flag(options.Rewind, C.SLUICE_REWIND) | flag(options.SkipDeleted, C.SLUICE_SKIP_DELETED),
		count_max:        C.uint32_t(options.CountMax),
		lease_ms:         pinned.milliseconds32(options.Lease),
		work_ms_max:      pinned.milliseconds32(options.WorkMax),
		from:             C.uint64_t(options.From),
		read_ahead_bytes: C.uint64_t(options.ReadAheadBytes),
		forget_after_ms:  C.uint64_t(pinned.milliseconds(options.ForgetAfter)),
	}
	if pinned.err != nil {
		return nil, pinned.err
	}
	var raw *C.sluice_consumer
	if err := s.use(func() C.int { return C.sluice_consumer_open(s.raw, &given, &raw) }); err != nil {
		return nil, err
	}
	return &Consumer{handle: s.own(func() { C.sluice_consumer_free(raw) }), raw: raw}, nil
}

func offsetsOf(event *C.sluice_event) (offsets []Offset) {
	for _, raw := range unsafe.Slice(event.offsets, event.offset_count) {
		offsets = append(offsets, offsetOf(raw))
	}
	return offsets
}

// Offsets returns the committed offsets of a name.
func (s *Session) Offsets(ctx context.Context, name string) ([]Offset, error) {
	return askWith(ctx, s, offsetsOf, func(a *arguments) func(tag) C.int {
		name := a.text(name)
		return func(t tag) C.int { return C.sluice_offsets(s.raw, t, name) }
	})
}

// Forget deletes the offsets of a name. Its consumers end with [ErrFenced].
func (s *Session) Forget(ctx context.Context, name string) error {
	_, err := askWith(ctx, s, nothingOf, func(a *arguments) func(tag) C.int {
		name := a.text(name)
		return func(t tag) C.int { return C.sluice_forget(s.raw, t, name) }
	})
	return err
}

// Next waits for entries of one of its logs. A context that ends loses none. After a temporary error,
// call it again.
func (c *Consumer) Next(ctx context.Context) (Batch, error) {
	convert := func(event *C.sluice_event) []Batch {
		if batch := batchOf(event); len(batch.Entries) > 0 || batch.Skipped > 0 || batch.Rewound || batch.Deleted {
			return []Batch{batch}
		}
		return nil
	}
	return c.batches.next(ctx, func() (*Pending[[]Batch], error) {
		return begin(ctx, c.handle, convert, func(t tag) C.int { return C.sluice_consumer_next(c.raw, t, forever) })
	})
}

// Batches yields what Next returns. It ends after an error that is not temporary.
func (c *Consumer) Batches(ctx context.Context) iter.Seq2[Batch, error] { return all(ctx, c.Next) }

// Commit stores that all entries before offset are done. [ErrFenced]: the log's next owner gets them again.
func (c *Consumer) Commit(ctx context.Context, offset Offset) error {
	given := C.sluice_offset{next: C.uint64_t(offset.Next), token: C.uint64_t(offset.Token), group: C.uint32_t(offset.Group)}
	return do(ctx, c.handle, func(t tag) C.int { return C.sluice_consumer_commit(c.raw, t, &given) })
}

// Logs returns the logs that it owns now, once it has joined.
func (c *Consumer) Logs(ctx context.Context) (groups []Group, err error) {
	offsets, err := ask(ctx, c.handle, offsetsOf, func(t tag) C.int { return C.sluice_consumer_logs(c.raw, t) })
	for _, offset := range offsets {
		groups = append(groups, offset.Group)
	}
	return groups, err
}

// Seek continues a log that it owns at index.
func (c *Consumer) Seek(ctx context.Context, group Group, index uint64) error {
	c.batches.mutex.Lock()
	earlier := c.batches.open
	pending, err := begin(ctx, c.handle, nothingOf, func(t tag) C.int {
		return C.sluice_consumer_seek(c.raw, t, C.uint32_t(group), C.uint64_t(index))
	})
	c.batches.mutex.Unlock()
	if _, err = outcome(ctx, pending, err); err != nil || earlier == nil {
		return err
	}
	if !earlier.await(ctx) {
		return ended(ctx, true)
	}
	c.batches.mutex.Lock()
	defer c.batches.mutex.Unlock()
	if c.batches.open == earlier && len(earlier.value) > 0 && earlier.value[0].Offset.Group == group {
		c.batches.open = nil
	}
	return nil
}

// Close gives its logs away, behind the commits so far. It does not wait.
func (c *Consumer) Close() { c.close() }
