package sluice

// #include "raw.h"
// static void checkpoints_of(const sluice_entry* entries, size_t count, sluice_checkpoint* found) {
//   for (size_t i = 0; i < count; ++i) sluice_entry_checkpoint(entries + i, found + i);
// }
import "C"

import (
	"runtime"
	"time"
	"unsafe"
)

// Checkpoint names a record of a log, also in a copy or after a restore. Store all three numbers
// atomically with your state. The zero value lies before the first record.
type Checkpoint struct{ Index, Term, Sequence uint64 }

func checkpointOf(raw C.sluice_checkpoint) Checkpoint {
	return Checkpoint{uint64(raw.index), uint64(raw.term), uint64(raw.sequence)}
}

func (c Checkpoint) raw() *C.sluice_checkpoint {
	return &C.sluice_checkpoint{C.uint64_t(c.Index), C.uint64_t(c.Term), C.uint64_t(c.Sequence)}
}

// Entry is what one append has added to a log.
type Entry struct {
	Index      uint64     // of its first record
	Checkpoint Checkpoint // of its last record; a replay from there continues behind this entry
	Time       time.Time  // when the leader took it
	Data       []byte     // shares its memory with the batch; an atomic append has several Records in it

	records, codec C.uint32_t
}

func entriesOf(first *C.sluice_entry, count C.size_t) []Entry {
	all, checkpoints, size := unsafe.Slice(first, count), make([]C.sluice_checkpoint, count), 0
	C.checkpoints_of(first, count, unsafe.SliceData(checkpoints))
	for i := range all {
		size += int(all[i].size)
	}
	entries, memory := make([]Entry, count), make([]byte, size)
	for i := range all {
		raw := &all[i]
		size := copy(memory, unsafe.Slice((*byte)(raw.data), raw.size))
		entries[i] = Entry{uint64(raw.index), checkpointOf(checkpoints[i]), time.Unix(0, int64(raw.time_ns)),
			memory[:size:size], raw.records, raw.codec}
		memory = memory[size:]
	}
	return entries
}

// Records returns its one record, or those of an atomic append. [ErrBadContent]: that has a foreign encoding.
func (e Entry) Records() ([][]byte, error) {
	if e.records == 0 {
		return [][]byte{e.Data}, nil
	}
	var pinner runtime.Pinner
	defer pinner.Unpin()
	pinner.Pin(unsafe.SliceData(e.Data))
	whole := C.sluice_entry{index: C.uint64_t(e.Index), data: unsafe.Pointer(pointerTo(e.Data)), size: C.size_t(len(e.Data)), records: e.records, codec: e.codec}
	// Not as pointers, because that of an empty last record lies behind the data.
	parts, count := make([]struct{ address, size uintptr }, e.records), C.size_t(0)
	if err := check(func() C.int {
		return C.sluice_entry_split(&whole, (*C.sluice_record)(unsafe.Pointer(&parts[0])), C.size_t(len(parts)), &count)
	}); err != nil {
		return nil, err
	}
	records := make([][]byte, count)
	for i := range records {
		records[i] = e.Data[parts[i].address-uintptr(whole.data):][:parts[i].size:parts[i].size]
	}
	return records, nil
}

// Offset is the place of a consumer in a log.
type Offset struct {
	Group Group
	Next  uint64 // the first entry that is not done
	Token uint64 // rises each time the log gets an owner under the consumer's name
}

func offsetOf(raw C.sluice_offset) Offset {
	return Offset{Group(raw.group), uint64(raw.next), uint64(raw.token)}
}

// Batch has entries of one log, in order.
type Batch struct {
	Entries []Entry
	Offset  Offset // behind the last entry
	Skipped uint64 // with SkipTrimmed: the number of deleted indexes before this batch
	Rewound bool   // with Rewind: other entries may have had these indexes before
	Deleted bool   // with SkipDeleted: the log Offset.Group is deleted
}

func batchOf(event *C.sluice_event) Batch {
	return Batch{entriesOf(event.entries, event.entry_count), offsetOf(event.offset), uint64(event.skipped), event.rewound != 0, event.deleted != 0}
}

// After returns the offset behind one of its entries, to commit a part of the batch.
func (b Batch) After(entry Entry) Offset {
	return Offset{b.Offset.Group, entry.Checkpoint.Index + 1, b.Offset.Token}
}
