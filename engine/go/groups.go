package sluice

// #include "raw.h"
import "C"

import "context"

// NamedGroup is a log with its name.
type NamedGroup struct {
	Name  string
	Group Group
}

// GroupOptions are the options of a log.
type GroupOptions struct {
	WriterOnly       bool   // the log takes appends only from its writer
	ConsumerBytesMax uint64 // retention waits for consumers until the log is this large
}

func groupOptionsOf(event *C.sluice_event) GroupOptions {
	return GroupOptions{event.group_options.writer_only != 0, uint64(event.group_options.consumer_bytes_max)}
}

// GroupOptionsChange leaves those of the [GroupOptions] as they are that are nil.
type GroupOptionsChange struct {
	WriterOnly       *bool
	ConsumerBytesMax *uint64
}

func (c GroupOptionsChange) raw() (options C.sluice_group_options, fields C.uint32_t) {
	options.size = C.sizeof_sluice_group_options
	if c.WriterOnly != nil {
		options.writer_only = C.uint64_t(flag(*c.WriterOnly, 1))
		fields |= C.SLUICE_SET_WRITER_ONLY
	}
	if c.ConsumerBytesMax != nil {
		options.consumer_bytes_max = C.uint64_t(*c.ConsumerBytesMax)
		fields |= C.SLUICE_SET_CONSUMER_BYTES_MAX
	}
	return options, fields
}

func groupOf(event *C.sluice_event) Group { return Group(event.index) }

// OpenGroup returns the log with this name, and creates it if there is none. All callers get the same.
func (s *Session) OpenGroup(ctx context.Context, name string) (Group, error) {
	return s.OpenPlacedGroup(ctx, name, 0)
}

// OpenPlacedGroup is the same, but a new log is on 3, 5 or 7 nodes. With 0 it is on all.
func (s *Session) OpenPlacedGroup(ctx context.Context, name string, replicas uint32) (Group, error) {
	return askWith(ctx, s, groupOf, func(a *arguments) func(tag) C.int {
		name := a.text(name)
		return func(t tag) C.int { return C.sluice_group_open(s.raw, t, name, C.uint32_t(replicas)) }
	})
}

// FindGroup fails with [ErrUnknownGroup] if no log has the name.
func (s *Session) FindGroup(ctx context.Context, name string) (Group, error) {
	return askWith(ctx, s, groupOf, func(a *arguments) func(tag) C.int {
		name := a.text(name)
		return func(t tag) C.int { return C.sluice_group_find(s.raw, t, name) }
	})
}

// Logs returns the logs whose names begin with prefix, by name.
func (s *Session) Logs(ctx context.Context, prefix string) ([]NamedGroup, error) {
	return s.LogsAfter(ctx, prefix, "", 0)
}

// LogsAfter returns up to countMax of them (0: all), behind the name after.
func (s *Session) LogsAfter(ctx context.Context, prefix, after string, countMax uint32) ([]NamedGroup, error) {
	convert := func(event *C.sluice_event) (logs []NamedGroup) {
		for _, entry := range entriesOf(event.entries, event.entry_count) {
			logs = append(logs, NamedGroup{string(entry.Data), Group(entry.Index)})
		}
		return logs
	}
	return askWith(ctx, s, convert, func(a *arguments) func(tag) C.int {
		prefix, after := a.text(prefix), a.text(after)
		return func(t tag) C.int { return C.sluice_logs(s.raw, t, prefix, after, C.uint32_t(countMax)) }
	})
}

// DeleteGroup deletes a log permanently. While it has an owner, only that writer can.
func (s *Session) DeleteGroup(ctx context.Context, group Group) error {
	return do(ctx, &s.handle, func(t tag) C.int { return C.sluice_group_delete(s.raw, t, C.uint32_t(group)) })
}

// DeleteNamedGroup deletes the log that has the name now, and returns when the name is free.
func (s *Session) DeleteNamedGroup(ctx context.Context, name string) error {
	_, err := askWith(ctx, s, nothingOf, func(a *arguments) func(tag) C.int {
		name := a.text(name)
		return func(t tag) C.int { return C.sluice_group_delete_named(s.raw, t, name) }
	})
	return err
}

// GroupOptions returns the options of a log.
func (s *Session) GroupOptions(ctx context.Context, group Group) (GroupOptions, error) {
	return ask(ctx, &s.handle, groupOptionsOf, func(t tag) C.int { return C.sluice_group_options_get(s.raw, t, C.uint32_t(group)) })
}

// SetGroupOptions returns the options after the change.
func (s *Session) SetGroupOptions(ctx context.Context, group Group, change GroupOptionsChange) (GroupOptions, error) {
	options, fields := change.raw()
	return ask(ctx, &s.handle, groupOptionsOf, func(t tag) C.int {
		return C.sluice_group_options_set(s.raw, t, C.uint32_t(group), &options, fields)
	})
}
