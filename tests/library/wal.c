/* wal DIRECTORY HOST:PORT: the write-ahead log of sluice.h, on a node in this process. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/c/sluice.h"

#define CHECK(condition) check(condition, #condition, __LINE__)

static sluice_queue* queue;
static sluice_event* event; /* the last one taken */

static void check(int holds, const char* text, int line) {
  if (holds) return;
  fprintf(stderr, "line %d: %s\nlast error: %s\nlast event: %s\n", line, text, sluice_last_error(),
          event ? event->message : "");
  exit(EXIT_FAILURE);
}

/* Returns the code of the next event. */
static int take(void) {
  sluice_event_free(event);
  while (sluice_poll(queue, &event, 1, SLUICE_FOREVER) == 0) continue;
  return event->code;
}

/* Returns the code of a request's event. */
static int outcome(int returned) {
  CHECK(returned == SLUICE_OK);
  return take();
}

static uint32_t open_group(sluice_session* session, const char* name) {
  CHECK(outcome(sluice_group_find(session, 0, name)) == SLUICE_UNKNOWN_GROUP);
  CHECK(outcome(sluice_group_open(session, 0, name, 0)) == SLUICE_OK);
  const uint64_t group = event->index;
  CHECK(outcome(sluice_group_find(session, 0, name)) == SLUICE_OK && event->index == group);
  return (uint32_t)group;
}

static sluice_writer* open_writer(sluice_session* session, uint32_t group) {
  sluice_writer* writer = NULL;
  CHECK(outcome(sluice_writer_open(session, 0, group, &writer)) == SLUICE_OK);
  return writer;
}

static void test_appends_fences_and_replays(sluice_session* session) {
  const uint32_t group = open_group(session, "first");
  sluice_writer* old = open_writer(session, group);
  const uint64_t end = event->index;
  CHECK(outcome(sluice_writer_append(old, 7, "a", 1)) == SLUICE_OK);
  CHECK(event->tag == 7 && event->index == end && event->checkpoint.index == end);
  sluice_checkpoint first = event->checkpoint, found;
  CHECK(outcome(sluice_writer_append_atomic(old, 0, "bcd", 3, 3)) == SLUICE_OK);
  CHECK(event->index == end + 1 && event->checkpoint.index == end + 3);
  const sluice_checkpoint last = event->checkpoint;
  CHECK(outcome(sluice_writer_check_owner(old, 0)) == SLUICE_OK);

  sluice_writer_free(open_writer(session, group));
  CHECK(outcome(sluice_writer_check_owner(old, 0)) == SLUICE_FENCED);
  CHECK(outcome(sluice_writer_append(old, 0, "stale", 5)) == SLUICE_FENCED);
  sluice_writer_free(old);

  CHECK(outcome(sluice_replay(session, 0, group, NULL, 0)) == SLUICE_OK);
  CHECK(event->entry_count > 0 && event->entries[0].sequence == first.sequence);
  CHECK(outcome(sluice_replay(session, 0, group, &first, 0)) == SLUICE_OK);
  CHECK(event->entry_count == 1 && event->entries[0].records == 3);
  CHECK(sluice_entry_checkpoint(event->entries, &found) == SLUICE_OK);
  CHECK(memcmp(&found, &last, sizeof last) == 0);
  size_t count = 0;
  CHECK(sluice_entry_split(event->entries, NULL, 0, &count) == SLUICE_BAD_CONTENT);
  CHECK(outcome(sluice_replay(session, 0, group, &last, 10)) == SLUICE_OK);
  CHECK(event->entry_count == 0);
  first.sequence += 5;
  CHECK(outcome(sluice_replay(session, 0, group, &first, 0)) == SLUICE_CONFLICT);
}

static void test_split_and_the_largest_entry(sluice_session* session) {
  const uint32_t group = open_group(session, "split");
  sluice_writer* writer = open_writer(session, group);
  CHECK(outcome(sluice_writer_append_atomic(writer, 0, "\1\0\0\0x\2\0\0\0yz", 11, 2)) == SLUICE_OK);
  sluice_writer_free(writer);
  CHECK(outcome(sluice_replay(session, 0, group, NULL, 0)) == SLUICE_OK);
  sluice_record records[2] = {{NULL, 0}, {NULL, 0}};
  size_t count = 0;
  CHECK(sluice_entry_split(event->entries, records, 1, &count) == SLUICE_OK);
  CHECK(count == 2 && records[0].size == 1 && records[1].data == NULL);
  CHECK(sluice_entry_split(event->entries, records, 2, &count) == SLUICE_OK);
  CHECK(records[1].size == 2 && memcmp(records[1].data, "yz", 2) == 0);
  CHECK(outcome(sluice_entry_bytes_max(session, 0)) == SLUICE_OK);
  CHECK(event->index == (1 << 20) - 100);
}

/* The session is full with one append. */
static void test_a_refused_record_can_be_repeated(sluice_session* session) {
  enum { kCount = 100 };
  const uint32_t group = open_group(session, "second");
  sluice_writer* writer = open_writer(session, group);
  CHECK(sluice_writer_append(writer, 0, NULL, 1) == SLUICE_INVALID_REQUEST);
  CHECK(sluice_writer_append_atomic(writer, 0, "x", 1, 0) == SLUICE_INVALID_REQUEST);
  int open = 0, refusals = 0;
  for (char record = 0; record < kCount; ++record, ++open) {
    for (int code; (code = sluice_writer_append(writer, 0, &record, 1)) != 0; ++refusals, --open) {
      CHECK(code == SLUICE_OVERLOADED && take() == SLUICE_OK);
    }
  }
  sluice_writer_free(writer);
  while (open-- > 0) CHECK(take() == SLUICE_OK);
  CHECK(refusals > 0);

  sluice_checkpoint after = {0, 0, 0};
  for (char next = 0; next < kCount;) {
    CHECK(outcome(sluice_replay(session, 0, group, &after, 0)) == 0 && event->entry_count > 0);
    for (size_t i = 0; i < event->entry_count; ++i) {
      CHECK(*(const char*)event->entries[i].data == next++);
      CHECK(sluice_entry_checkpoint(&event->entries[i], &after) == SLUICE_OK);
    }
  }
}

static void test_a_feed(sluice_session* session) {
  const uint32_t group = open_group(session, "fed/a");
  CHECK(outcome(sluice_append(session, 0, group, "x", 1)) == SLUICE_OK);
  const sluice_feed_options options = {.size = sizeof options, .prefix = "fed/", .name = "one"};
  sluice_feed* feed = NULL;
  CHECK(sluice_feed_open(session, 0, NULL, &feed) == SLUICE_INVALID_REQUEST && feed == NULL);
  CHECK(outcome(sluice_feed_open(session, 0, &options, &feed)) == SLUICE_OK);
  const uint32_t kinds[] = {SLUICE_LOG_CREATED, SLUICE_LOG_RECORDS, SLUICE_LOG_FREE};
  for (size_t seen = 0; seen < 3;) {
    CHECK(outcome(sluice_feed_next(feed, 0, SLUICE_FOREVER)) == SLUICE_OK);
    for (size_t i = 0; i < event->log_event_count; ++i, ++seen) {
      const sluice_log_event* const each = &event->log_events[i];
      CHECK(seen < 3 && each->kind == kinds[seen]);
      CHECK(each->group == group && strcmp(each->name, "fed/a") == 0);
      if (each->kind != SLUICE_LOG_RECORDS) continue;
      CHECK(each->entry_count == 1 && *(const char*)each->entries[0].data == 'x');
      CHECK(sluice_feed_confirm(feed, each->group, each->next) == SLUICE_OK);
    }
  }
  CHECK(sluice_feed_next(feed, 0, SLUICE_FOREVER) == SLUICE_OK);
  sluice_feed_free(feed);
  CHECK(take() == SLUICE_SHUTTING_DOWN);
  CHECK(outcome(sluice_standbys(session, 0)) == SLUICE_OK && event->standby_count == 1);
  CHECK(outcome(sluice_standby_forget(session, 0, "fed/", "one")) == SLUICE_OK);
}

static void test_options(sluice_session* session) {
  const uint32_t group = open_group(session, "third");
  const sluice_group_options wanted = {sizeof wanted, 1, 4096};
  CHECK(sluice_group_options_set(session, 0, group, &wanted, 4) == SLUICE_INVALID_REQUEST);
  CHECK(outcome(sluice_group_options_set(session, 0, group, &wanted, SLUICE_SET_WRITER_ONLY)) == 0);
  CHECK(outcome(sluice_group_options_get(session, 0, group)) == SLUICE_OK);
  CHECK(event->group_options->writer_only == 1 && event->group_options->consumer_bytes_max == 0);
  CHECK(outcome(sluice_append(session, 0, group, "x", 1)) == SLUICE_FORBIDDEN);
}

static void test_names_are_listed_and_deleted(sluice_session* session) {
  const uint32_t second = open_group(session, "acme/b");
  open_group(session, "acme/a");
  CHECK(outcome(sluice_logs(session, 0, "acme/", "acme/a", 0)) == SLUICE_OK);
  CHECK(event->entry_count == 1 && event->entries[0].index == second);
  CHECK(event->entries[0].size == 6 && memcmp(event->entries[0].data, "acme/b", 6) == 0);
  CHECK(outcome(sluice_group_delete_named(session, 0, "acme/b")) == SLUICE_OK);
  CHECK(outcome(sluice_logs(session, 0, "acme/", NULL, 0)) == SLUICE_OK && event->entry_count == 1);
}

static void test_ownership(sluice_session* session) {
  const uint32_t group = open_group(session, "owned");
  sluice_acquire_options options = {.size = sizeof options, .owner = "a", .lease_ms = 3600000};
  sluice_writer *old = NULL, *own = NULL, *other = NULL;
  uint64_t token = 0, next_token = 0;
  CHECK(outcome(sluice_acquire(session, 0, group, &options, &old)) == SLUICE_OK);
  CHECK(outcome(sluice_writer_reopen(old, 0, &own)) == SLUICE_OK);
  CHECK(sluice_writer_token(own, &token) == SLUICE_OK && token > 0);
  CHECK(outcome(sluice_tenure_get(session, 0, group)) == SLUICE_OK);
  CHECK(event->tenure->token == token && strcmp(event->tenure->owner, "a") == 0);
  CHECK(outcome(sluice_acquire(session, 0, group, &options, &other)) == SLUICE_CONFLICT);
  sluice_writer_free(other);

  CHECK(outcome(sluice_writer_append(own, 0, "a", 1)) == SLUICE_OK);
  const sluice_checkpoint saved = event->checkpoint;
  const sluice_group_options wanted = {sizeof wanted, 1, 0};
  CHECK(outcome(sluice_writer_trim(old, 0, &saved)) == SLUICE_FENCED);
  CHECK(outcome(sluice_writer_trim(own, 0, &saved)) == SLUICE_OK && event->index == saved.index);
  CHECK(outcome(sluice_writer_options_set(own, 0, &wanted, SLUICE_SET_WRITER_ONLY)) == SLUICE_OK);
  CHECK(event->group_options->writer_only == 1);

  CHECK(outcome(sluice_writer_release(own, 0)) == SLUICE_OK);
  CHECK(outcome(sluice_acquire(session, 0, group, &options, &other)) == SLUICE_OK);
  CHECK(sluice_writer_token(other, &next_token) == SLUICE_OK && next_token > token);
  CHECK(outcome(sluice_writer_group_delete(own, 0)) == SLUICE_FENCED);
  CHECK(outcome(sluice_writer_group_delete(other, 0)) == SLUICE_OK);
  sluice_writer_free(old);
  sluice_writer_free(own);
  sluice_writer_free(other);
}

static void test_writers_that_are_not_open(sluice_session* session) {
  sluice_writer* writer = NULL;
  CHECK(sluice_writer_open(NULL, 0, 0, &writer) == SLUICE_INVALID_REQUEST && writer == NULL);
  CHECK(sluice_writer_append(NULL, 0, "x", 1) == SLUICE_INVALID_REQUEST);
  CHECK(sluice_group_find(session, 0, NULL) == SLUICE_INVALID_REQUEST);
  CHECK(outcome(sluice_writer_open(session, 0, 99, &writer)) == SLUICE_UNKNOWN_GROUP);
  CHECK(sluice_writer_append(writer, 0, "x", 1) == SLUICE_INVALID_REQUEST);
  CHECK(sluice_writer_check_owner(writer, 0) == SLUICE_INVALID_REQUEST);
  sluice_writer_free(writer);
  CHECK(sluice_writer_open(session, 0, 0, &writer) == SLUICE_OK);
  sluice_writer_free(writer); /* before its event */
  CHECK(take() == SLUICE_OK);
}

int main(int count, char** arguments) {
  char peers[64];
  CHECK(count == 3);
  snprintf(peers, sizeof peers, "1=%s", arguments[2]);
  const char* const settings[] = {"shards=1", "pin=0", "segment_bytes=8388608", NULL};
  const sluice_node_options node_options = {.size = sizeof node_options,
                                            .cluster_name = "c",
                                            .data_dir = arguments[1],
                                            .listen = arguments[2],
                                            .peers = peers,
                                            .node_id = 1,
                                            .settings = settings};
  const sluice_session_options options = {
      .size = sizeof options, .timeout_ms = 60000, .inflight_bytes_max = 1};
  sluice_node* node = NULL;
  sluice_session* session = NULL;
  CHECK(sluice_queue_new(0, &queue) == SLUICE_OK);
  CHECK(sluice_node_start(&node_options, &node) == SLUICE_OK);
  CHECK(sluice_node_session(node, &options, queue, &session) == SLUICE_OK);

  test_appends_fences_and_replays(session);
  test_a_refused_record_can_be_repeated(session);
  test_split_and_the_largest_entry(session);
  test_a_feed(session);
  test_options(session);
  test_names_are_listed_and_deleted(session);
  test_ownership(session);
  test_writers_that_are_not_open(session);

  sluice_writer* survivor = open_writer(session, 0);
  sluice_session_free(session);
  CHECK(outcome(sluice_writer_append(survivor, 0, "x", 1)) == SLUICE_SHUTTING_DOWN);
  sluice_node_free(node);
  sluice_writer_free(survivor);
  sluice_event_free(event);
  sluice_queue_free(queue);
  return EXIT_SUCCESS;
}
