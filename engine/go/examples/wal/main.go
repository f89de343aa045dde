// wal HOST:PORT is a key-value store whose write-ahead log is in Sluice. Each line of the input is
// KEY=VALUE or KEY.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"sluice"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx, store := context.Background(), map[string]string{}
	session := must(sluice.Open(os.Args[1], sluice.SessionOptions{}))
	defer session.Close()
	log := must(session.OpenGroup(ctx, "store-wal")) // the first run creates it
	writer := must(session.Writer(ctx, log))         // fences the previous primary
	for entry, err := range session.Replay(ctx, log, sluice.Checkpoint{}) {
		for _, record := range must(must(entry, err).Records()) {
			key, value, _ := strings.Cut(string(record), "=")
			store[key] = value
		}
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		key, value, isWrite := strings.Cut(lines.Text(), "=")
		if isWrite {
			must(writer.Append(ctx, lines.Bytes())) // returns when a majority has it on disk
			store[key] = value
		} else {
			check(writer.CheckOwner(ctx)) // fails after a takeover, so no read is stale
		}
		fmt.Printf("%s=%s\n", key, store[key])
	}
	check(lines.Err())
}
