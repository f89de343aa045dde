// What is particular to Go. tests/library/test_conformance.py has the scenarios of all languages.
package sluice_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"runtime"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"sluice"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func fails(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// open returns a new prefix too.
func open(t *testing.T, options sluice.SessionOptions) (*sluice.Session, string) {
	nodes := os.Getenv("SLUICE_CLUSTER")
	if nodes == "" {
		t.Skip("needs a cluster at SLUICE_CLUSTER")
	}
	options.Timeout = time.Minute
	session := must(sluice.Open(nodes, options))
	t.Cleanup(func() { fails(t, session.Close(), nil) })
	return session, fmt.Sprintf("test/%d/", time.Now().UnixNano())
}

func TestManyGoroutinesBlockNoThreads(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{InflightBytesMax: 100_000})
	ctx := t.Context()
	log := must(session.OpenGroup(ctx, prefix+"wal"))
	writer := must(session.Writer(ctx, log))
	consumer := must(session.Consumer(log, prefix, sluice.ConsumerOptions{CountMax: 1}))
	const count = 2000
	threads, indexes := pprof.Lookup("threadcreate").Count(), make([]uint64, count)
	var read sync.Map
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			entry := must(consumer.Next(ctx)).Entries[0]
			read.Store(entry.Index, string(entry.Data))
		})
		all.Go(func() { indexes[i] = must(writer.Append(ctx, fmt.Append(nil, i))).First })
	}
	all.Wait()
	if more := pprof.Lookup("threadcreate").Count() - threads; more > count/10 {
		t.Errorf("%d new threads", more)
	}
	for i, index := range indexes {
		data, _ := read.Load(index)
		equal(t, data, fmt.Sprint(i))
	}
}

func TestClosingEndsTheCallsOfOtherGoroutines(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	ctx := t.Context()
	log := must(session.OpenGroup(ctx, prefix+"wal"))
	writer := must(session.Acquire(ctx, log, "first", sluice.AcquireOptions{}))
	feed := must(session.Follow(ctx, prefix, sluice.FollowOptions{}))
	var all sync.WaitGroup
	for _, call := range []func() error{
		func() error { _, err := writer.Append(ctx, nil); return err },
		func() error { _, err := session.Acquire(ctx, log, "second", sluice.AcquireOptions{}); return err },
		func() error { _, err := feed.Next(ctx); return err },
		func() error {
			consumer, err := session.Consumer(log, prefix, sluice.ConsumerOptions{})
			if err == nil {
				time.Sleep(10 * time.Millisecond)
				consumer.Close()
			}
			return err
		},
		func() (last error) {
			for _, last = range session.Tail(ctx, log, sluice.Checkpoint{}) {
			}
			return last
		},
	} {
		all.Go(func() {
			err := call()
			for err == nil {
				err = call()
			}
			fails(t, err, sluice.ErrShuttingDown)
		})
	}
	time.Sleep(200 * time.Millisecond)
	fails(t, session.Close(), nil)
	all.Wait()
	writer.Close()
}

func TestAContextThatHasEndedSendsNothing(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	log := must(session.OpenGroup(t.Context(), prefix+"log"))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := session.Append(ended, log, []byte("never"))
	fails(t, err, context.Canceled)
	equal(t, err.(*sluice.Error).Unknown, false)
	fails(t, session.Flush(t.Context()), nil)
	equal(t, len(must(session.Read(t.Context(), log, 0, 10)).Entries), 0)
}

func TestBytesBesideAPointer(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	db := &struct {
		other  *[]int
		logs   [1]sluice.Group
		buffer [512]byte
	}{other: new([]int{1}), logs: [1]sluice.Group{must(session.OpenGroup(t.Context(), prefix+"log"))}}
	must(session.Append(t.Context(), db.logs[0], db.buffer[:3]))
	must(must(session.Writer(t.Context(), db.logs[0])).Append(t.Context(), db.buffer[:5]))
	consumer := must(session.SharedConsumer(db.logs[:], prefix, sluice.ConsumerOptions{}))
	equal(t, must(consumer.Next(t.Context())).Entries[0].Data, db.buffer[:3])
}

func TestAFailureDoesNotStayWithItsThread(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	ctx := t.Context()
	log := must(session.OpenGroup(ctx, prefix+"log"))
	runtime.LockOSThread() // so the flush has another one
	defer runtime.UnlockOSThread()
	must(session.Submit(ctx, log, make([]byte, 2<<20)))
	flushed := make(chan error)
	go func() { flushed <- session.Flush(ctx) }()
	fails(t, <-flushed, sluice.ErrTooLarge)
	_, err := session.Append(ctx, log, []byte("smaller"))
	fails(t, err, nil)
}

func TestBadArguments(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	_, err := session.OpenGroup(t.Context(), prefix+"a\x00b")
	fails(t, err, sluice.ErrInvalidRequest)
	_, err = sluice.Open("", sluice.SessionOptions{})
	fails(t, err, sluice.ErrInvalidRequest)
	_, err = session.Acquire(t.Context(), 1, "owner", sluice.AcquireOptions{Lease: -time.Second})
	fails(t, err, sluice.ErrInvalidRequest)
	equal(t, sluice.ErrTooLarge.Error(), "too_large")
}

func TestNamesOptionsAndOwners(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{Compression: sluice.LZ4})
	ctx := t.Context()
	a, b := must(session.OpenGroup(ctx, prefix+"a")), must(session.OpenGroup(ctx, prefix+"b"))
	equal(t, must(session.Logs(ctx, prefix)), []sluice.NamedGroup{{Name: prefix + "a", Group: a}, {Name: prefix + "b", Group: b}})
	equal(t, must(session.LogsAfter(ctx, prefix, prefix+"a", 1))[0].Group, must(session.FindGroup(ctx, prefix+"b")))
	must(session.SetGroupOptions(ctx, a, sluice.GroupOptionsChange{WriterOnly: new(true)}))
	writer := must(session.Acquire(ctx, a, "db-7", sluice.AcquireOptions{Lease: time.Minute}))
	must(writer.SetOptions(ctx, sluice.GroupOptionsChange{ConsumerBytesMax: new(uint64(1 << 30))}))
	equal(t, must(session.GroupOptions(ctx, a)), sluice.GroupOptions{WriterOnly: true, ConsumerBytesMax: 1 << 30})
	tenure := must(session.Tenure(ctx, a))
	equal(t, tenure, sluice.Tenure{Owner: "db-7", Token: writer.Token(), Lease: time.Minute, LeaseLeft: tenure.LeaseLeft})
	records := [][]byte{[]byte("one"), {}, []byte("three"), {}}
	written := must(writer.AppendAtomic(ctx, records...))
	entry := must(session.Read(ctx, a, writer.End(), 10)).Entries[0]
	equal(t, must(entry.Records()), records)
	equal(t, sluice.Written{First: entry.Index, Checkpoint: entry.Checkpoint}, written)
	equal(t, must(session.End(ctx, a)), written.Checkpoint.Index+1)
	fails(t, session.DeleteGroup(ctx, a), sluice.ErrFenced)
	fails(t, writer.DeleteGroup(ctx), nil)
	fails(t, session.DeleteNamedGroup(ctx, prefix+"b"), nil)
	_, err := session.FindGroup(ctx, prefix+"b")
	fails(t, err, sluice.ErrUnknownGroup)
}

func TestAStandbyAndASharedConsumer(t *testing.T) {
	session, prefix := open(t, sluice.SessionOptions{})
	ctx, name := t.Context(), prefix+"wal"
	log := must(session.OpenGroup(ctx, name))
	writer := must(session.Writer(ctx, log))
	first, foreign := must(writer.Append(ctx, []byte("a"))).Checkpoint, must(writer.Append(ctx, []byte("b"))).Checkpoint
	foreign.Sequence += 100
	options := sluice.FollowOptions{Checkpoints: map[string]sluice.Checkpoint{name: foreign}, Standby: "db-2", KeepBytes: 1 << 20}
	feed := must(session.Follow(ctx, prefix, options))
	for event, err := range feed.Events(ctx) {
		if must(event, err).Change == sluice.Lost {
			fails(t, event.Err, sluice.ErrConflict)
			fails(t, feed.Seek(name, first), nil)
		} else if event.Change == sluice.Records {
			equal(t, string(event.Entries[0].Data), "b")
			fails(t, feed.Confirm(event), nil)
			break
		}
	}
	feed.Close()
	equal(t, must(session.Standbys(ctx)), []sluice.Standby{{Prefix: prefix, Name: "db-2", KeepBytes: 1 << 20}})
	fails(t, session.ForgetStandby(ctx, prefix, "db-2"), nil)

	consumer := must(session.SharedConsumer([]sluice.Group{log}, prefix, sluice.ConsumerOptions{}))
	for batch, err := range consumer.Batches(ctx) {
		fails(t, consumer.Commit(ctx, must(batch, err).After(batch.Entries[0])), nil)
		break
	}
	equal(t, must(consumer.Logs(ctx)), []sluice.Group{log})
	equal(t, must(session.Offsets(ctx, prefix))[0].Next, first.Index+1)
	fails(t, session.Forget(ctx, prefix), nil)
}
