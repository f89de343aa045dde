package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"errors"
	"iter"
	"sync"
)

type (
	tag     = C.uint64_t
	nothing = struct{}
)

// handle guards an object of the library, which no call may use while another one frees it.
type handle struct {
	session *Session
	free    func() // nil: it is closed
}

func (s *Session) own(free func()) *handle {
	h := &handle{s, free}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.handles[h] = nothing{}
	if s.free == nil {
		h.closeLocked()
	}
	return h
}

func (h *handle) close() {
	h.session.mutex.Lock()
	defer h.session.mutex.Unlock()
	h.closeLocked()
}

func (h *handle) closeLocked() {
	if h.free != nil {
		h.free()
		h.free = nil
		delete(h.session.handles, h)
	}
}

// use calls a function of the library that does not block.
func (h *handle) use(call func() C.int) error {
	h.session.mutex.Lock()
	defer h.session.mutex.Unlock()
	if h.free == nil || h.session.free == nil {
		return refusal(ErrShuttingDown, "it is closed")
	}
	return check(call)
}

// begin makes a request. convert gets its event, unless it has failed, and must copy what it keeps.
func begin[T any](ctx context.Context, h *handle, convert func(*C.sluice_event) T, call func(tag) C.int) (*Pending[T], error) {
	if ctx.Err() != nil {
		return nil, ended(ctx, false)
	}
	pending := &Pending[T]{convert: convert}
	own := h.session.queue.add(pending)
	if err := h.use(func() C.int { return call(own) }); err != nil {
		h.session.queue.remove(own)
		return nil, err
	}
	return pending, nil
}

// beginWithRoom is begin for an append, which a full session does not take.
func beginWithRoom[T any](ctx context.Context, h *handle, convert func(*C.sluice_event) T, call func(tag) C.int) (*Pending[T], error) {
	for {
		pending, err := begin(ctx, h, convert, call)
		if err == nil || !errors.Is(err, ErrOverloaded) {
			return pending, err
		}
		s := h.session
		if err := do(ctx, &s.handle, func(t tag) C.int { return C.sluice_room(s.raw, t) }); err != nil && ctx.Err() == nil {
			return nil, err
		}
	}
}

func outcome[T any](ctx context.Context, pending *Pending[T], err error) (T, error) {
	if err != nil {
		var none T
		return none, err
	}
	return pending.Wait(ctx)
}

func ask[T any](ctx context.Context, h *handle, convert func(*C.sluice_event) T, call func(tag) C.int) (T, error) {
	pending, err := begin(ctx, h, convert, call)
	return outcome(ctx, pending, err)
}

// askWith is ask for a session's request with texts. prepare makes them, and returns the call.
func askWith[T any](ctx context.Context, s *Session, convert func(*C.sluice_event) T, prepare func(*arguments) func(tag) C.int) (T, error) {
	var pinned arguments
	defer pinned.Unpin()
	call := prepare(&pinned)
	if pinned.err != nil {
		return outcome[T](ctx, nil, pinned.err)
	}
	return ask(ctx, &s.handle, convert, call)
}

func do(ctx context.Context, h *handle, call func(tag) C.int) error {
	_, err := ask(ctx, h, nothingOf, call)
	return err
}

func nothingOf(*C.sluice_event) nothing    { return nothing{} }
func indexOf(event *C.sluice_event) uint64 { return uint64(event.index) }

// stream has at most one request open, and a later call continues it. So a context that ends loses no item.
type stream[T any] struct {
	mutex  sync.Mutex
	open   *Pending[[]T]
	unread []T
}

func (s *stream[T]) next(ctx context.Context, request func() (*Pending[[]T], error)) (item T, err error) {
	if ctx.Err() != nil {
		return item, ended(ctx, false)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for len(s.unread) == 0 {
		if s.open == nil {
			if s.open, err = request(); err != nil {
				return item, err
			}
		}
		open := s.open
		s.mutex.Unlock()
		isDone := open.await(ctx)
		s.mutex.Lock()
		if !isDone {
			return item, ended(ctx, false)
		}
		if s.open == open {
			if s.open, s.unread = nil, open.value; open.err != nil {
				return item, open.err
			}
		}
	}
	item, s.unread[0], s.unread = s.unread[0], item, s.unread[1:]
	return item, nil
}

// all yields what next returns. It goes on after a temporary error, and ends after another one.
func all[T any](ctx context.Context, next func(context.Context) (T, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for {
			if item, err := next(ctx); !yield(item, err) || err != nil && !isTemporary(err) {
				return
			}
		}
	}
}
