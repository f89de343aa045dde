package sluice

// #include "raw.h"
import "C"

import (
	"context"
	"iter"
)

// A Tail whose context has ended keeps its request open for so long.
const tailWaitMs = 10_000

// Replay yields exactly the entries behind a checkpoint, up to the end of the log, or an error.
// [ErrTrimmed]: some of them are deleted. [ErrConflict]: the log does not have the checkpoint's record.
// After a temporary error you can go on. After another one the loop ends.
func (s *Session) Replay(ctx context.Context, group Group, after Checkpoint) iter.Seq2[Entry, error] {
	return s.replay(ctx, group, after, 0)
}

// Tail is a Replay that waits for further entries, as a standby does.
func (s *Session) Tail(ctx context.Context, group Group, after Checkpoint) iter.Seq2[Entry, error] {
	return s.replay(ctx, group, after, tailWaitMs)
}

func (s *Session) replay(ctx context.Context, group Group, start Checkpoint, waitMs C.uint32_t) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		after := start
		next := func(ctx context.Context) (Batch, error) {
			return ask(ctx, &s.handle, batchOf, func(t tag) C.int {
				return C.sluice_replay(s.raw, t, C.uint32_t(group), after.raw(), waitMs)
			})
		}
		for batch, err := range all(ctx, next) {
			if err != nil && !yield(Entry{}, err) || err == nil && len(batch.Entries) == 0 && waitMs == 0 {
				return
			}
			for _, entry := range batch.Entries {
				if after = entry.Checkpoint; !yield(entry, nil) {
					return
				}
			}
		}
	}
}
