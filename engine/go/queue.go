package sluice

// #include "raw.h"
// static void free_events(sluice_event** events, size_t count) {
//   while (count > 0) sluice_event_free(events[--count]);
// }
import "C"

import (
	"context"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
)

// queue hands the events of a session to their requests. Its goroutine waits in Go's poller.
type queue struct {
	raw     *C.sluice_queue
	ready   *os.File
	stopped chan struct{}

	mutex    sync.Mutex  // of the fields below
	open     []completer // by tag
	freeTags []tag
}

type completer interface{ complete(*C.sluice_event) }

func newQueue() (*queue, error) {
	var raw *C.sluice_queue
	if err := check(func() C.int { return C.sluice_queue_new(math.MaxUint, &raw) }); err != nil {
		return nil, err
	}
	C.sluice_queue_relay_receipts(raw)
	descriptor, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(C.sluice_queue_descriptor(raw)), syscall.F_DUPFD_CLOEXEC, 0)
	if errno != 0 {
		C.sluice_queue_free(raw)
		return nil, refusal(ErrIO, "cannot open a descriptor: "+errno.Error())
	}
	q := &queue{raw: raw, ready: os.NewFile(descriptor, "sluice"), stopped: make(chan struct{})}
	go q.dispatch()
	return q, nil
}

func (q *queue) dispatch() {
	defer close(q.stopped)
	events, requests := make([]*C.sluice_event, 1024), make([]completer, 1024)
	drain := func(uintptr) (isDone bool) {
		for count := len(events); count == len(events); {
			count = int(C.sluice_poll(q.raw, &events[0], C.size_t(len(events)), 0))
			q.mutex.Lock()
			for i, event := range events[:count] {
				requests[i] = q.takeLocked(event.tag)
			}
			q.mutex.Unlock()
			for i, event := range events[:count] {
				requests[i].complete(event)
			}
			C.free_events(&events[0], C.size_t(count))
			clear(events[:count])
			clear(requests[:count])
		}
		return false
	}
	// Both fail only when the file is closed.
	if file, err := q.ready.SyscallConn(); err == nil {
		_ = file.Read(drain)
	}
	drain(0)
}

// close completes the requests whose events are in the queue.
func (q *queue) close() {
	_ = q.ready.Close()
	<-q.stopped
	C.sluice_queue_free(q.raw)
}

func (q *queue) add(request completer) tag {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	if len(q.freeTags) == 0 {
		q.open = append(q.open, request)
		return tag(len(q.open) - 1)
	}
	own := q.freeTags[len(q.freeTags)-1]
	q.freeTags, q.open[own] = q.freeTags[:len(q.freeTags)-1], request
	return own
}

func (q *queue) remove(own tag) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.takeLocked(own)
}

func (q *queue) takeLocked(own tag) completer {
	request := q.open[own]
	q.open[own], q.freeTags = nil, append(q.freeTags, own)
	return request
}

// Pending is a request that is under way.
type Pending[T any] struct {
	convert func(*C.sluice_event) T
	// nil until somebody waits, because most appends of a pipeline are complete before that.
	done    atomic.Pointer[chan struct{}]
	value   T
	err     error
	receipt *C.sluice_receipt
}

// completed is the channel of each request that has its outcome.
var completed = make(chan struct{})

func init() { close(completed) }

func (p *Pending[T]) complete(event *C.sluice_event) {
	if event.code == 0 {
		p.value = p.convert(event)
	} else {
		var receipt *C.sluice_receipt
		C.sluice_event_receipt(event, &receipt)
		p.err, p.receipt = failureOf(event), receipt
		runtime.AddCleanup(p, func(kept struct{ raw *C.sluice_receipt }) { C.sluice_receipt_free(kept.raw) },
			struct{ raw *C.sluice_receipt }{receipt})
	}
	if awaited := p.done.Swap(&completed); awaited != nil {
		close(*awaited)
	}
}

// Done is closed when the outcome is there.
func (p *Pending[T]) Done() <-chan struct{} {
	if p.done.Load() == nil {
		p.done.CompareAndSwap(nil, new(make(chan struct{})))
	}
	return *p.done.Load()
}

// Wait returns the outcome. You may call it again, also after its context has ended.
func (p *Pending[T]) Wait(ctx context.Context) (T, error) {
	if !p.await(ctx) {
		var none T
		return none, ended(ctx, true)
	}
	if p.receipt != nil {
		// The session counts a failure as seen only now, so that no later append overtakes it.
		C.sluice_receipt_sign(p.receipt)
		runtime.KeepAlive(p)
	}
	return p.value, p.err
}

// await prefers the outcome to the end of the context.
func (p *Pending[T]) await(ctx context.Context) bool {
	if p.done.Load() == &completed {
		return true
	}
	select {
	case <-p.Done():
		return true
	case <-ctx.Done():
		return false
	}
}
