/* wal HOST:PORT: a key-value store whose write-ahead log is in Sluice. Each line of the input is
 * KEY=VALUE or KEY. */
#include <search.h>
#include <sluice/sluice.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static sluice_queue* queue;
static sluice_event* event; /* the outcome of the last request */
static void* store;         /* a tree of KEY=VALUE */

static void check(int code, const char* reason) {
  if (code == SLUICE_OK) return;
  fprintf(stderr, "wal: %s\n", reason ? reason : sluice_last_error());
  exit(EXIT_FAILURE);
}

/* Takes what a request has returned. With one request at a time, its tag does not matter. */
static sluice_event* await(int code) {
  check(code, NULL);
  sluice_event_free(event);
  while (sluice_poll(queue, &event, 1, SLUICE_FOREVER) == 0) continue;
  check(event->code, event->message);
  return event;
}

static int by_key(const void* left, const void* right) {
  const size_t size = strcspn(left, "="), other = strcspn(right, "=");
  return size != other ? (int)size - (int)other : memcmp(left, right, size);
}

/* This store makes no atomic appends. Otherwise it would need sluice_entry_split(). */
static void apply(const void* record, size_t size) {
  char *pair = strndup(record, size), **place = tsearch(pair, &store, by_key);
  if (*place != pair) free(*place);
  *place = pair;
}

int main(int count, char** arguments) {
  check(count != 2, "usage: wal HOST:PORT");
  const sluice_session_options options = {.size = sizeof options, .nodes = arguments[1]};
  sluice_session* session = NULL;
  sluice_writer* writer = NULL;
  check(sluice_queue_new(0, &queue), NULL);
  check(sluice_session_open(&options, queue, &session), NULL);

  const uint32_t log = (uint32_t)await(sluice_group_open(session, 0, "store-wal", 0))->index;
  await(sluice_writer_open(session, 0, log, &writer)); /* fences the previous primary */
  sluice_checkpoint after = {0};
  while (await(sluice_replay(session, 0, log, &after, 0))->entry_count > 0) {
    for (size_t i = 0; i < event->entry_count; ++i)
      apply(event->entries[i].data, event->entries[i].size);
    sluice_entry_checkpoint(&event->entries[event->entry_count - 1], &after);
  }
  for (char line[4096]; scanf(" %4095[^\n]", line) == 1; fflush(stdout)) {
    if (strchr(line, '=')) {
      await(sluice_writer_append(writer, 0, line, strlen(line))); /* a majority has it on disk */
      apply(line, strlen(line));
      puts(line);
    } else {
      await(sluice_writer_check_owner(writer, 0)); /* fails after a takeover */
      char** pair = tfind(line, &store, by_key);
      pair ? puts(*pair) : printf("%s=\n", line);
    }
  }

  sluice_event_free(event);
  sluice_writer_free(writer);
  check(sluice_session_close(session, NULL), NULL);
  sluice_session_free(session);
  sluice_queue_free(queue);
  return EXIT_SUCCESS;
}
