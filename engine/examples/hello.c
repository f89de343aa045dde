/* hello HOST:PORT: appends a line to group 0, and reads it back. */
#include <sluice/sluice.h>
#include <stdio.h>
#include <stdlib.h>

static void check(int code, const char* reason) {
  if (code == SLUICE_OK) return;
  fprintf(stderr, "hello: %s\n", reason ? reason : sluice_last_error());
  exit(EXIT_FAILURE);
}

/* A program with a loop of its own waits for sluice_queue_descriptor() instead. */
static sluice_event* next_event(sluice_queue* queue) {
  sluice_event* event = NULL;
  while (sluice_poll(queue, &event, 1, SLUICE_FOREVER) == 0) continue;
  check(event->code, event->message);
  return event;
}

int main(int count, char** arguments) {
  check(count != 2, "usage: hello HOST:PORT");
  const sluice_session_options options = {.size = sizeof options, .nodes = arguments[1]};
  sluice_queue* queue = NULL;
  sluice_session* session = NULL;
  check(sluice_queue_new(0, &queue), NULL);
  check(sluice_session_open(&options, queue, &session), NULL);

  check(sluice_append(session, /*tag=*/1, /*group=*/0, "hello", 5), NULL);
  sluice_event* appended = next_event(queue);
  check(sluice_read(session, /*tag=*/2, /*group=*/0, appended->index, 1), NULL);
  sluice_event* found = next_event(queue);
  sluice_record records[16]; /* an atomic append has several */
  size_t record_count = 0;
  check(sluice_entry_split(found->entries, records, 16, &record_count), NULL);
  for (size_t i = 0; i < record_count && i < 16; ++i)
    printf("%.*s\n", (int)records[i].size, (const char*)records[i].data);

  sluice_event_free(found);
  sluice_event_free(appended);
  check(sluice_session_close(session, NULL), NULL); /* reports a failure that was not taken */
  sluice_session_free(session);
  sluice_queue_free(queue);
  return EXIT_SUCCESS;
}
