/* The driver of README.md for C. It takes an event only when it needs one, so it sees no failure
 * early. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/c/sluice.h"

enum { kTagsMax = 1 << 16, kBytesMax = 4 << 20 };

static sluice_queue* queue;
static sluice_session* session;
static sluice_writer* writer;
static sluice_consumer* consumer;
static sluice_feed* feed;
static uint32_t group;
static sluice_offset offset;
static sluice_event* events[kTagsMax]; /* by tag; they are never freed */
static uint64_t tag, open_tags[kTagsMax];
static size_t open_count;
static char data[kBytesMax];

static const char* word(void) { return strtok(NULL, " \n"); }
static uint32_t number(void) { return (uint32_t)atol(word()); }

static sluice_checkpoint checkpoint(void) {
  sluice_checkpoint at;
  if (sscanf(word(), "%lu/%lu/%lu", &at.index, &at.term, &at.sequence) != 3) abort();
  return at;
}

/* Returns NULL if no event comes for `wait_ms`. */
static sluice_event* event_of(uint64_t wanted, uint32_t wait_ms) {
  for (sluice_event* event = NULL; events[wanted] == NULL; events[event->tag] = event) {
    while (sluice_poll(queue, &event, 1, wait_ms) == 0)
      if (wait_ms != SLUICE_FOREVER) return NULL;
  }
  return events[wanted];
}

/* These three print a failure or a cancellation, and then return NULL. */
static sluice_event* checked(sluice_event* event) {
  if (event != NULL && event->code == 0) return event;
  printf("%s%s ", event ? sluice_code_name(event->code) : "cancelled",
         event && event->unknown ? "?" : "");
  return NULL;
}

static sluice_event* outcome_within(uint32_t wait_ms, int code) {
  if (code == 0) return checked(event_of(tag, wait_ms));
  printf("%s", sluice_code_name(code));
  return NULL;
}

static sluice_event* outcome(int code) { return outcome_within(SLUICE_FOREVER, code); }

static void ok(int code) {
  if (outcome(code)) printf("ok");
}

static void opened(sluice_event* event, sluice_writer** made) {
  uint64_t token = 0;
  sluice_writer_free(event ? writer : *made);
  if (event && sluice_writer_token(writer = *made, &token) == 0) printf("%lu", token);
}

static size_t put_record(char* to, const char* text) {
  const char* colon = strchr(text, ':');
  return (size_t)sprintf(to, "%-*s", colon ? atoi(colon + 1) : 0, text);
}

static int append(const char* command, size_t size, uint32_t records) {
  for (;;) {
    const int code = *command == 'p' ? sluice_append(session, ++tag, group, data, size)
                     : *command == 's'
                         ? sluice_writer_append(writer, ++tag, data, size)
                         : sluice_writer_append_atomic(writer, ++tag, data, size, records);
    if (code == 0) open_tags[open_count++] = tag;
    if (code != SLUICE_OVERLOADED) return code;
    if (!outcome(sluice_room(session, ++tag))) abort();
  }
}

static void print_records(const sluice_entry* entries, size_t entry_count) {
  for (size_t at = 0, count = 0; at < entry_count; ++at) {
    sluice_record records[16];
    if (sluice_entry_split(entries + at, records, 16, &count) != 0 || count > 16) abort();
    for (size_t i = 0; i < count; ++i) {
      const char *text = records[i].data, *space = memchr(text, ' ', records[i].size);
      printf("%.*s ", (int)(space ? (size_t)(space - text) : records[i].size), text);
    }
  }
}

static void print_next_records_of_feed(uint32_t wait_ms) {
  static const sluice_log_event *next, *end;
  for (;; ++next) {
    if (next == end) {
      const sluice_event* event = outcome(sluice_feed_next(feed, ++tag, wait_ms));
      if (event && event->log_event_count == 0) event = checked(NULL);
      if (!event) return;
      next = event->log_events;
      end = next + event->log_event_count;
    }
    if (next->kind == SLUICE_LOG_RECORDS) break;
  }
  printf("%s ", next->name);
  print_records(next->entries, next->entry_count);
  ++next;
}

static void answer(const char* command) {
#define IS(name) (strcmp(command, name) == 0)
  sluice_event* event = NULL;
  sluice_writer* made = NULL;
  if (IS("log")) {
    if ((event = outcome(sluice_group_open(session, ++tag, word(), 0))))
      printf("%u", group = (uint32_t)event->index);
  } else if (IS("writer")) {
    opened(outcome(sluice_writer_open(session, ++tag, group, &made)), &made);
  } else if (IS("reopen")) {
    opened(outcome(sluice_writer_reopen(writer, ++tag, &made)), &made);
  } else if (IS("acquire")) {
    sluice_acquire_options options = {.size = sizeof options, .owner = word()};
    options.lease_ms = number();
    const char mode = *word();
    options.wait_ms = mode == 't' ? 0 : SLUICE_FOREVER;
    options.force = mode == 'f';
    opened(outcome_within(number(), sluice_acquire(session, ++tag, group, &options, &made)), &made);
  } else if (IS("submit") || IS("plain")) {
    int code = 0;
    for (const char* text; code == 0 && (text = word());)
      code = append(command, put_record(data, text), 0);
    printf("%s", sluice_code_name(code));
  } else if (IS("atomic")) {
    uint32_t size = 0, count = 0;
    for (const char* text; (text = word()); ++count) {
      const uint32_t own = (uint32_t)put_record(data + size + 4, text);
      memcpy(data + size, &own, 4);
      size += 4 + own;
    }
    printf("%s", sluice_code_name(append(command, size, count)));
  } else if (IS("outcomes")) {
    for (size_t i = 0; i < open_count; ++i) {
      if (!(event = checked(event_of(open_tags[i], SLUICE_FOREVER)))) continue;
      const sluice_checkpoint at = event->checkpoint;
      at.index == 0 ? printf("ok ") : printf("%lu/%lu/%lu ", at.index, at.term, at.sequence);
    }
    open_count = 0;
  } else if (IS("check")) {
    ok(sluice_writer_check_owner(writer, ++tag));
  } else if (IS("release")) {
    ok(sluice_writer_release(writer, ++tag));
  } else if (IS("drop")) {
    sluice_writer_free(writer);
    writer = NULL;
    printf("ok");
  } else if (IS("close")) {
    sluice_session_close(session, &event) == 0 ? (void)printf("ok") : (void)checked(event);
  } else if (IS("trim")) {
    const sluice_checkpoint saved = checkpoint();
    if ((event = outcome(sluice_writer_trim(writer, ++tag, &saved)))) printf("%lu", event->index);
  } else if (IS("replay")) {
    sluice_checkpoint after = checkpoint();
    while ((event = outcome(sluice_replay(session, ++tag, group, &after, 0))) &&
           event->entry_count > 0) {
      print_records(event->entries, event->entry_count);
      sluice_entry_checkpoint(event->entries + event->entry_count - 1, &after);
    }
    if (event) printf("end");
  } else if (IS("consumer")) {
    const sluice_consumer_options options = {
        .size = sizeof options, .name = word(), .groups = &group, .group_count = 1};
    printf("%s", sluice_code_name(sluice_consumer_open(session, &options, &consumer)));
  } else if (IS("next")) {
    event = outcome(sluice_consumer_next(consumer, ++tag, number()));
    if (event && event->entry_count == 0) event = checked(NULL);
    if (event) offset = event->offset;
    if (event) print_records(event->entries, event->entry_count);
  } else if (IS("commit")) {
    ok(sluice_consumer_commit(consumer, ++tag, &offset));
  } else if (IS("seek")) {
    ok(sluice_consumer_seek(consumer, ++tag, group, number()));
  } else if (IS("follow")) {
    const sluice_feed_options options = {.size = sizeof options, .prefix = word()};
    ok(sluice_feed_open(session, ++tag, &options, &feed));
  } else if (IS("records")) {
    print_next_records_of_feed(number());
  } else {
    abort();
  }
}

int main(int count, char** arguments) {
  if (count != 4) return EXIT_FAILURE;
  const sluice_session_options options = {.size = sizeof options,
                                          .nodes = arguments[1],
                                          .timeout_ms = (uint32_t)atol(arguments[2]),
                                          .inflight_bytes_max = (uint64_t)atol(arguments[3]),
                                          .when_full = SLUICE_FULL_REFUSE_APPENDS};
  if (sluice_queue_new(0, &queue) != 0 || sluice_session_open(&options, queue, &session) != 0)
    return EXIT_FAILURE;
  static char line[1 << 20];
  for (; fgets(line, sizeof line, stdin); fflush(stdout)) {
    answer(strtok(line, " \n"));
    printf("\n");
  }
  sluice_session_free(session);
  return EXIT_SUCCESS;
}
