package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"sync"
	"time"
)

// Compression is the codec of a session's batches.
type Compression uint32

const (
	Uncompressed Compression = C.SLUICE_CODEC_NONE
	LZ4          Compression = C.SLUICE_CODEC_LZ4
	Zstd         Compression = C.SLUICE_CODEC_ZSTD
)

// SessionOptions has the library's default in each field that is zero.
type SessionOptions struct {
	ClusterName      string // nodes of another cluster refuse the session
	TLSDir           string // with ca.crt; and with tls.crt and tls.key, unless there is a password
	User             string
	Password         string
	PasswordFile     string        // its first line is the password; each new connection reads it again
	OffsetsGroup     *Group        // where consumers keep their offsets, if not in the cluster's default group
	Timeout          time.Duration // how long the session tries a request; the default is 10 s
	BatchBytesMax    uint32
	InflightBytesMax uint64 // appends wait while the open ones have so many bytes
	Compression      Compression
}

// Session is a connection to a cluster. It lasts until Close.
type Session struct {
	handle
	raw       *C.sluice_session
	queue     *queue
	closeOnce func() error

	// Of the handles, and of each call of the library. A goroutine that waited in there would block its thread.
	mutex   sync.Mutex
	handles map[*handle]nothing
}

// Open takes nodes as "host:port,host:port". The first request connects.
func Open(nodes string, options SessionOptions) (*Session, error) {
	if err := load(); err != nil {
		return nil, err
	}
	var pinned arguments
	defer pinned.Unpin()
	given := C.sluice_session_options{
		size:               C.sizeof_sluice_session_options,
		nodes:              pinned.text(nodes),
		cluster_name:       pinned.optional(options.ClusterName),
		tls_dir:            pinned.optional(options.TLSDir),
		user:               pinned.optional(options.User),
		password:           pinned.optional(options.Password),
		password_file:      pinned.optional(options.PasswordFile),
		timeout_ms:         pinned.milliseconds32(options.Timeout),
		batch_bytes_max:    C.uint32_t(options.BatchBytesMax),
		inflight_bytes_max: C.uint64_t(options.InflightBytesMax),
		compression:        C.uint64_t(options.Compression),
		when_full:          C.SLUICE_FULL_REFUSE_APPENDS,
		one_caller:         1,
	}
	if options.OffsetsGroup != nil {
		given.has_offsets_group, given.offsets_group = 1, C.uint32_t(*options.OffsetsGroup)
	}
	if pinned.err != nil {
		return nil, pinned.err
	}
	queue, err := newQueue()
	if err != nil {
		return nil, err
	}
	var raw *C.sluice_session
	if err := check(func() C.int { return C.sluice_session_open(&given, queue.raw, &raw) }); err != nil {
		queue.close()
		return nil, err
	}
	s := &Session{raw: raw, queue: queue, handles: map[*handle]nothing{}}
	s.handle = handle{s, func() { C.sluice_session_free(raw) }}
	s.closeOnce = sync.OnceValue(s.end)
	return s, nil
}

// Close ends the session with its writers, feeds and consumers, and releases their logs. It waits
// until all requests have their outcome, and returns the first failed append that you have not seen.
func (s *Session) Close() error { return s.closeOnce() }

func (s *Session) end() error {
	s.mutex.Lock()
	free := s.free
	s.free = nil
	s.mutex.Unlock()
	var failure *C.sluice_event
	err := check(func() C.int { return C.sluice_session_close(s.raw, &failure) })
	if failure != nil {
		err = failureOf(failure)
		C.sluice_event_free(failure)
	}
	s.queue.close()
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for h := range s.handles {
		h.closeLocked()
	}
	free()
	return err
}

// Append returns the entry's index when it is committed.
func (s *Session) Append(ctx context.Context, group Group, data []byte) (uint64, error) {
	pending, err := s.Submit(ctx, group, data)
	return outcome(ctx, pending, err)
}

// Submit takes a copy of the entry, so many can be in flight, and enter the log in order. In a full
// session it first waits for room. After an error it has not taken the entry.
//
// If an outcome is a failure, later appends to the log fail with [ErrSequenceGap] until any goroutine
// has seen it. If several of them each need their own entries without a hole, use a [Writer].
func (s *Session) Submit(ctx context.Context, group Group, data []byte) (*Pending[uint64], error) {
	return beginWithRoom(ctx, &s.handle, indexOf, func(t tag) C.int {
		return C.sluice_append(s.raw, t, C.uint32_t(group), pointerTo(data), C.size_t(len(data)))
	})
}

// Flush waits for all earlier appends, and returns the first failure that you have not seen.
func (s *Session) Flush(ctx context.Context) error {
	return do(ctx, &s.handle, func(t tag) C.int { return C.sluice_flush(s.raw, t) })
}

// EntryBytesMax returns the size of the largest entry that this session can append.
func (s *Session) EntryBytesMax(ctx context.Context) (uint64, error) {
	return ask(ctx, &s.handle, indexOf, func(t tag) C.int { return C.sluice_entry_bytes_max(s.raw, t) })
}

// Read begins at the index from (0: the first that is kept). Continue at the batch's Offset.Next.
func (s *Session) Read(ctx context.Context, group Group, from uint64, countMax uint32) (Batch, error) {
	return ask(ctx, &s.handle, batchOf, func(t tag) C.int {
		return C.sluice_read(s.raw, t, C.uint32_t(group), C.uint64_t(from), C.uint32_t(countMax))
	})
}

// End returns the index behind all entries that were acknowledged before the call.
func (s *Session) End(ctx context.Context, group Group) (uint64, error) {
	return ask(ctx, &s.handle, indexOf, func(t tag) C.int { return C.sluice_end(s.raw, t, C.uint32_t(group)) })
}

// Trim deletes entries before first, and returns the first index that is kept.
func (s *Session) Trim(ctx context.Context, group Group, first uint64) (uint64, error) {
	return ask(ctx, &s.handle, indexOf, func(t tag) C.int {
		return C.sluice_trim(s.raw, t, C.uint32_t(group), C.uint64_t(first))
	})
}
