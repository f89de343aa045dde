// The driver of README.md for Go.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"sluice"
)

type driver struct {
	session  *sluice.Session
	log      sluice.Group
	writer   *sluice.Writer
	open     []func() (any, error)
	consumer *sluice.Consumer
	offset   sluice.Offset
	feed     *sluice.Feed
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func number(word string) uint64 { return must(strconv.ParseUint(word, 10, 64)) }

func duration(ms string) time.Duration { return must(time.ParseDuration(ms + "ms")) }

func recordsOf(words []string) (records [][]byte) {
	for _, word := range words {
		if _, size, isFilled := strings.Cut(word, ":"); isFilled {
			word += strings.Repeat(" ", int(number(size))-len(word))
		}
		records = append(records, []byte(word))
	}
	return records
}

func checkpointOf(word string) (at sluice.Checkpoint) {
	must(fmt.Sscanf(word, "%d/%d/%d", &at.Index, &at.Term, &at.Sequence))
	return at
}

func wordsOf(entries ...sluice.Entry) (words string) {
	for _, entry := range entries {
		for _, record := range must(entry.Records()) {
			words += strings.TrimSpace(string(record)) + " "
		}
	}
	return words
}

func textOf(value any, err error) string {
	failure, hasFailed := errors.AsType[*sluice.Error](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "cancelled"
	case hasFailed && failure.Unknown:
		return failure.Err.Error() + "?"
	case hasFailed:
		return failure.Err.Error()
	}
	return fmt.Sprint(value)
}

func (d *driver) opened(writer *sluice.Writer, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	if d.writer != nil {
		d.writer.Close()
	}
	d.writer = writer
	return writer.Token(), nil
}

func (d *driver) taken(pending *sluice.Pending[sluice.Written], err error) error {
	if err == nil {
		d.open = append(d.open, func() (any, error) {
			written, err := pending.Wait(context.Background())
			return fmt.Sprintf("%d/%d/%d", written.Checkpoint.Index, written.Checkpoint.Term, written.Checkpoint.Sequence), err
		})
	}
	return err
}

func (d *driver) answer(ctx context.Context, command string, words []string) (value any, err error) {
	if command == "acquire" || command == "next" || command == "records" {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, duration(words[len(words)-1]))
		defer cancel()
	}
	switch command {
	case "log":
		d.log, err = d.session.OpenGroup(ctx, words[0])
		return d.log, err
	case "writer":
		return d.opened(d.session.Writer(ctx, d.log))
	case "reopen":
		return d.opened(d.writer.Reopen(ctx))
	case "acquire":
		options := sluice.AcquireOptions{Lease: duration(words[1]), NoWait: words[2] == "try", Force: words[2] == "force"}
		return d.opened(d.session.Acquire(ctx, d.log, words[0], options))
	case "submit":
		for _, record := range recordsOf(words) {
			if err := d.taken(d.writer.Submit(ctx, record)); err != nil {
				return nil, err
			}
		}
	case "atomic":
		err = d.taken(d.writer.SubmitAtomic(ctx, recordsOf(words)...))
	case "plain":
		for _, record := range recordsOf(words) {
			pending, err := d.session.Submit(ctx, d.log, record)
			if err != nil {
				return nil, err
			}
			d.open = append(d.open, func() (any, error) {
				_, err := pending.Wait(ctx)
				return "ok", err
			})
		}
	case "outcomes":
		var answers []string
		for _, wait := range d.open {
			answers = append(answers, textOf(wait()))
		}
		d.open = nil
		return strings.Join(answers, " "), nil
	case "check":
		err = d.writer.CheckOwner(ctx)
	case "release":
		err = d.writer.Release(ctx)
	case "drop":
		d.writer.Close()
	case "close":
		err = d.session.Close()
	case "trim":
		return d.writer.Trim(ctx, checkpointOf(words[0]))
	case "replay":
		var found strings.Builder
		for entry, err := range d.session.Replay(ctx, d.log, checkpointOf(words[0])) {
			if err != nil {
				return found.String() + textOf(nil, err), nil
			}
			found.WriteString(wordsOf(entry))
		}
		return found.String() + "end", nil
	case "consumer":
		d.consumer, err = d.session.Consumer(d.log, words[0], sluice.ConsumerOptions{})
	case "next":
		batch, err := d.consumer.Next(ctx)
		if err == nil {
			d.offset = batch.Offset
		}
		return wordsOf(batch.Entries...), err
	case "commit":
		err = d.consumer.Commit(ctx, d.offset)
	case "seek":
		err = d.consumer.Seek(ctx, d.log, number(words[0]))
	case "follow":
		d.feed, err = d.session.Follow(ctx, words[0], sluice.FollowOptions{})
	case "records":
		for event, err := range d.feed.Events(ctx) {
			if err != nil || event.Change == sluice.Records {
				return event.Name + " " + wordsOf(event.Entries...), err
			}
		}
	default:
		log.Fatal("no such command: ", command)
	}
	return "ok", err
}

func main() {
	options := sluice.SessionOptions{Timeout: duration(os.Args[2]), InflightBytesMax: number(os.Args[3])}
	d := driver{session: must(sluice.Open(os.Args[1], options))}
	defer d.session.Close()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Buffer(nil, 1<<20); lines.Scan(); {
		words := strings.Fields(lines.Text())
		fmt.Println(textOf(d.answer(context.Background(), words[0], words[1:])))
	}
}
