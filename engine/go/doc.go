// Package sluice is the client of Sluice, a replicated log: sessions, named logs, fenced writers,
// replays, feeds and consumers. docs/library/wal.md in Sluice's repository explains them.
//
// Any number of goroutines may use each object. A call that waits blocks no thread. If its context
// ends first, it returns an [Error] that wraps the context's, but its request can still take effect.
//
// The package needs cgo. The first session loads libsluice.so.0, which does the batching, the
// retries and the fencing. The variable SLUICE_LIBRARY can name its path.
package sluice

// Group is the number of a log. It is never used again for another log.
type Group uint32
