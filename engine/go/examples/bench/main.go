// bench is the load of perf/compare: a writer on group 0 of a running cluster. It prints one line of JSON.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"sluice"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 7 {
		log.Fatal("usage: bench ADDRESSES writer OUTSTANDING ENTRY_BYTES WARMUP_SECONDS SECONDS")
	}
	ctx, record := context.Background(), bytes.Repeat([]byte("x"), must(strconv.Atoi(os.Args[4])))
	session := must(sluice.Open(os.Args[1], sluice.SessionOptions{}))
	defer session.Close()
	writer := must(session.Writer(ctx, 0))
	open, oldest := make([]*sluice.Pending[sluice.Written], must(strconv.Atoi(os.Args[3]))), 0
	for i := range open {
		open[i] = must(writer.Submit(ctx, record))
	}
	rateFor := func(seconds string) float64 {
		length, began, count := must(time.ParseDuration(seconds+"s")), time.Now(), 0
		for ; count%64 != 0 || time.Since(began) < length; count++ {
			must(open[oldest].Wait(ctx))
			open[oldest] = must(writer.Submit(ctx, record))
			oldest = (oldest + 1) % len(open)
		}
		return float64(count) / time.Since(began).Seconds()
	}
	rateFor(os.Args[5])
	fmt.Printf("{\"entries_per_s\": %f}\n", rateFor(os.Args[6]))
}
