/* Sluice for C99, and for every language that can call C.
 *
 * A request takes a tag of your choice and does not block, except with SLUICE_FULL_WAIT. If it
 * returns 0, one event with this tag comes to the queue. Otherwise none comes.
 *
 * A function that returns int returns 0 or a code, unless it says otherwise. sluice_last_error()
 * has the reason.
 *
 * Fill a struct of options with zeros, and set `size` to its sizeof. A field that is zero has its
 * default. Later versions add fields at the end. An older library refuses those that are not zero.
 *
 * Arguments are copied. Free objects in any order. Each *_free() takes NULL.
 *
 * Any thread may call any function, but not while another one frees the object. A child process
 * (fork) makes objects of its own.
 *
 * The C++ headers that are named below have the meaning of each call and option. */
#ifndef SLUICE_SLUICE_H
#define SLUICE_SLUICE_H

#include <stddef.h>
#include <stdint.h>

#pragma GCC visibility push(default)
#ifdef __cplusplus
extern "C" {
#endif

/* The usual codes. result.h has all of them, with the same numbers. */
enum {
  SLUICE_OK = 0,
  SLUICE_TOO_LARGE = 1,
  SLUICE_UNKNOWN_GROUP = 2,
  SLUICE_NO_SPACE = 3,
  SLUICE_OVERLOADED = 4,
  SLUICE_UNREACHABLE = 5,
  SLUICE_SEQUENCE_GAP = 6,
  SLUICE_SEQUENCE_TOO_OLD = 7,
  SLUICE_WRONG_CLUSTER = 8,
  SLUICE_INVALID_REQUEST = 9,
  SLUICE_SHUTTING_DOWN = 10,
  SLUICE_FENCED = 11,
  SLUICE_CONFLICT = 14,
  SLUICE_VERSION_INACTIVE = 16,
  SLUICE_FORBIDDEN = 17,
  SLUICE_TIMEOUT = 30,
  SLUICE_CONNECTION_LOST = 31,
  SLUICE_LEADERSHIP_LOST = 32,
  SLUICE_TRIMMED = 40,
  SLUICE_ELSEWHERE = 42,
  SLUICE_BAD_CONTENT = 64,
  SLUICE_IO = 83
};
#define SLUICE_FOREVER UINT32_MAX

/* Returns the version of the library: "0.3.0". */
const char* sluice_version(void);
/* Returns "too_large", "fenced" and so on. */
const char* sluice_code_name(int code);
/* Returns one line about the last failure on this thread. It is valid until the next failure. */
const char* sluice_last_error(void);

/* --- events ---------------------------------------------------------------------------------- */

/* These four stand in arrays, so they never grow. */
typedef struct sluice_entry {
  uint64_t index;
  uint64_t term;
  uint64_t time_ns; /* the leader's clock, since 1970 */
  const void* data;
  size_t size;
  uint32_t records; /* of an atomic batch, each with an index; 0: a normal entry */
  uint32_t codec;   /* of an atomic batch */
  /* State machines get these three. 0: the entry has no producer. A session's entry has only
   * `sequence`, and only if a writer has appended it: see sluice_entry_checkpoint(). */
  uint64_t producer;
  uint64_t sequence;
  uint32_t epoch;
  uint32_t reserved[3];
} sluice_entry;

typedef struct sluice_offset {
  uint64_t next;  /* the first entry that is not done */
  uint64_t token; /* rises with each owner of the log */
  uint32_t group;
} sluice_offset;

typedef struct sluice_group {
  uint32_t group;
  uint32_t leader; /* 0: none */
  uint64_t first;  /* the first index that is kept */
  uint64_t end;    /* the index after the committed entries */
  uint64_t size_bytes;
} sluice_group;

enum { SLUICE_VOTER = 1, SLUICE_LEARNER, SLUICE_REMOVED };

typedef struct sluice_member {
  uint32_t node;
  uint32_t state;      /* SLUICE_VOTER, ... */
  const char* address; /* "host:port" */
} sluice_member;

/* Names a record of a log. After a restore another record can have its index, so store all three
 * numbers. All zero: before the first record. It never grows. Since 0.5.0. */
typedef struct sluice_checkpoint {
  uint64_t index;
  uint64_t term;     /* 0: any */
  uint64_t sequence; /* 0: any */
} sluice_checkpoint;

/* See group_options.h. Since 0.5.0. */
typedef struct sluice_group_options {
  size_t size;
  uint64_t writer_only;        /* not 0: the log takes appends only from its writer */
  uint64_t consumer_bytes_max; /* retention waits for consumers until the log is this large */
} sluice_group_options;

/* Who has acquired a log: see group_config.h. Since 0.6.0. */
typedef struct sluice_tenure {
  size_t size;
  const char* owner;
  uint64_t token; /* 0: nobody */
  uint32_t lease_ms;
  uint32_t lease_left_ms; /* 0: the log is free */
} sluice_tenure;

enum {
  SLUICE_LOG_CREATED = 1,
  SLUICE_LOG_RECORDS,
  SLUICE_LOG_DELETED,
  SLUICE_LOG_OWNER_CHANGED,
  SLUICE_LOG_FREE,
  SLUICE_LOG_LOST
};

/* See LogEvent in log_feed.h. Absent texts are "". It never grows. Since 0.6.0. */
typedef struct sluice_log_event {
  uint32_t kind; /* SLUICE_LOG_...; skip one that you do not know */
  uint32_t group;
  const char* name;
  const sluice_entry* entries;
  size_t entry_count;
  uint64_t next; /* the index behind the entries, for sluice_feed_confirm() */
  const char* owner;
  uint64_t token;
  const char* message; /* this and `code`: why the log is lost */
  int32_t code;
  uint32_t reserved;
} sluice_log_event;

/* See standby.h. It never grows. Since 0.6.0. */
typedef struct sluice_standby {
  const char* prefix;
  const char* name;
  uint64_t keep_bytes;
} sluice_standby;

/* The outcome of a request. Each request names the fields that it sets; the others are zero. All
 * pointers are valid until sluice_event_free(). */
typedef struct sluice_event {
  size_t size; /* of this struct in the library */
  uint64_t tag;
  int32_t code;
  uint16_t unknown;    /* with a code: the request may have taken effect, so a retry can double */
  uint16_t temporary;  /* with a code: the same request can succeed later */
  const char* message; /* with a code: the reason; otherwise "" */
  uint64_t index;
  const sluice_entry* entries; /* the data of each one begins where that of the previous one ends */
  size_t entry_count;
  sluice_offset offset; /* behind the entries */
  uint64_t skipped;     /* deleted indexes before the entries */
  const sluice_offset* offsets;
  size_t offset_count;
  const void* reply;
  size_t reply_size;
  uint64_t term; /* this and the fields below since 0.3.0 */
  const uint64_t* indexes;
  size_t index_count;
  const sluice_group* groups;
  size_t group_count;
  const sluice_member* members;
  size_t member_count;
  uint32_t rewound; /* with SLUICE_REWIND: other entries may have had these indexes */
  uint32_t deleted; /* with SLUICE_SKIP_DELETED: the log offset.group is deleted */
  /* The fields below since 0.5.0. */
  sluice_checkpoint checkpoint;
  const sluice_group_options* group_options;
  /* The fields below since 0.6.0. */
  const sluice_tenure* tenure;
  const sluice_log_event* log_events;
  size_t log_event_count;
  const sluice_standby* standbys;
  size_t standby_count;
} sluice_event;

/* Collects the events of any number of sessions and replicas. */
typedef struct sluice_queue sluice_queue;

/* `capacity` bounds the requests whose event you have not taken (0: 65,536). Further requests
 * return SLUICE_OVERLOADED. */
int sluice_queue_new(size_t capacity, sluice_queue** queue);
/* Returns a descriptor that is readable while the queue has events. Neither read nor close it. */
int sluice_queue_descriptor(const sluice_queue* queue);
/* Takes up to `count_max` events, and returns their number. Without any, it waits up to `wait_ms`.
 * It can return 0 earlier, for example after a signal. */
size_t sluice_poll(sluice_queue* queue, sluice_event** events, size_t count_max, uint32_t wait_ms);
void sluice_event_free(sluice_event* event);

/* It never grows. */
typedef struct sluice_result {
  uint64_t tag;
  uint64_t index;
  sluice_event* event; /* NULL: a session's request has succeeded, and `index` is all it sets */
} sluice_result;

/* Like sluice_poll(), for languages in which each call of C is slow: a successful append leaves no
 * event to read and free. Since 0.3.0. */
size_t sluice_poll_results(sluice_queue* queue, sluice_result* results, size_t count_max,
                           uint32_t wait_ms);
void sluice_queue_free(sluice_queue* queue);

/* For a binding that takes events before its own caller looks at them. A session counts a failed
 * append as seen when you take its event. After sluice_queue_relay_receipts(), it does so only when
 * you sign the event's receipt. Since 0.6.0. */
typedef struct sluice_receipt sluice_receipt;

int sluice_queue_relay_receipts(sluice_queue* queue);
/* Sets NULL if the event needs no signature. The receipt outlives the event. */
int sluice_event_receipt(const sluice_event* event, sluice_receipt** receipt);
void sluice_receipt_sign(sluice_receipt* receipt);
void sluice_receipt_free(sluice_receipt* receipt);

/* --- sessions (session.h) -------------------------------------------------------------------- */

typedef struct sluice_session sluice_session;

enum { SLUICE_CODEC_NONE, SLUICE_CODEC_LZ4, SLUICE_CODEC_ZSTD };

/* What a request does while its session holds inflight_bytes_max. */
enum {
  SLUICE_FULL_REFUSE,         /* it returns SLUICE_OVERLOADED */
  SLUICE_FULL_REFUSE_APPENDS, /* only an append does; see sluice_room() */
  SLUICE_FULL_WAIT            /* an append blocks until there is room; a full queue still refuses */
};

typedef struct sluice_session_options {
  size_t size;
  const char* nodes; /* "host:port,host:port" */
  const char* cluster_name;
  const char* tls_dir; /* with ca.crt; and with tls.crt and tls.key, unless there is a password */
  const char* user;
  const char* password;
  uint32_t has_offsets_group; /* 0: consumers use the cluster's default one */
  uint32_t offsets_group;
  uint32_t timeout_ms;
  uint32_t batch_bytes_max;
  uint64_t inflight_bytes_max;
  uint64_t compression; /* SLUICE_CODEC_...; since 0.3.0 */
  /* Its first line is the password. Each new connection reads it again. Since 0.3.0. */
  const char* password_file;
  uint32_t when_full; /* SLUICE_FULL_...; this and the next one since 0.3.0 */
  uint32_t linger_us;
  /* Not 0: all threads count as one in the rule of sluice_append(). It is for languages that move
   * their tasks between threads. Since 0.6.0. */
  uint64_t one_caller;
} sluice_session_options;

int sluice_session_open(const sluice_session_options* options, sluice_queue* queue,
                        sluice_session** session);
/* Closes its consumers, and waits until the events of all requests are in the queue. Returns the
 * code of the first failed append whose event you have not taken. `failure`, unless it is NULL,
 * then gets an event with the details, which you free. You may call it again. Since 0.6.0. */
int sluice_session_close(sluice_session* session, sluice_event** failure);
/* Closes the session if it is open. A failed append that nothing reports goes to stderr. */
void sluice_session_free(sluice_session* session);

/* Event: index. A full session returns SLUICE_OVERLOADED: take events, and try again.
 *
 * An append whose event has a code stops the later ones to its log (SLUICE_SEQUENCE_GAP), until you
 * have taken that event. A thread with such an append needs the event of one of its own, or its own
 * sluice_flush(). Any thread may take them. */
int sluice_append(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                  size_t size);
/* Event: entries, offset. */
int sluice_read(sluice_session* session, uint64_t tag, uint32_t group, uint64_t from,
                uint32_t count_max);
/* Event: index, behind the last entry. */
int sluice_end(sluice_session* session, uint64_t tag, uint32_t group);
/* Event: index, of the first entry that is kept. */
int sluice_trim(sluice_session* session, uint64_t tag, uint32_t group, uint64_t first);
/* Event: offsets. */
int sluice_offsets(sluice_session* session, uint64_t tag, const char* name);
/* Event: entries, whose data are the names in the offsets group. Since 0.3.0. */
int sluice_names(sluice_session* session, uint64_t tag);
int sluice_forget(sluice_session* session, uint64_t tag, const char* name);

/* --- more appends (session.h), since 0.3.0 --------------------------------------------------- */

typedef struct sluice_append_options {
  size_t size;
  /* Not 0: appends only if the last entry with data is at `last_index` (0: there is none), and has
   * `last_term` (0: any). Otherwise the event has SLUICE_CONFLICT. */
  uint64_t if_last;
  uint64_t last_index;
  uint64_t last_term;
  uint32_t records; /* not 0: the data is an atomic batch of so many records */
  uint32_t codec;   /* of an atomic batch, for its readers */
} sluice_append_options;

/* Event: index. */
int sluice_append_with(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       size_t size, const sluice_append_options* options);
/* Appends `count` entries, which lie in `data` one after the other. Event: indexes. With a code, it
 * has the indexes of the entries before the one that failed, and `unknown` is about the others. */
int sluice_append_many(sluice_session* session, uint64_t tag, uint32_t group, const void* data,
                       const size_t* sizes, size_t count);
/* The event comes after those of all earlier appends. It has the first failure among them whose
 * event you had not taken at the call. A full session takes this request. */
int sluice_flush(sluice_session* session, uint64_t tag);
/* The event comes when the session is not full. */
int sluice_room(sluice_session* session, uint64_t tag);
/* Event: index and term, of the last entry with data. */
int sluice_last(sluice_session* session, uint64_t tag, uint32_t group);
/* Event: index, the size of the largest entry that this session can append. Since 0.6.0. */
int sluice_entry_bytes_max(sluice_session* session, uint64_t tag);

/* --- groups, members and leaders (session.h), since 0.3.0 ------------------------------------ */

/* Event: index, the number of the first new group. */
int sluice_groups_create(sluice_session* session, uint64_t tag, uint32_t count);
/* Since 0.4.0. Each group is on `replicas` nodes: 3, 5 or 7. With 0 it is on all nodes. */
int sluice_groups_create_placed(sluice_session* session, uint64_t tag, uint32_t count,
                                uint32_t replicas);
int sluice_group_delete(sluice_session* session, uint64_t tag, uint32_t group);
/* Event: groups. */
int sluice_groups(sluice_session* session, uint64_t tag);
/* Event: members. */
int sluice_members(sluice_session* session, uint64_t tag);
/* The event of these five comes when all groups have made the change. After SLUICE_TIMEOUT, repeat
 * the request to wait longer. */
int sluice_member_promote(sluice_session* session, uint64_t tag, uint32_t node);
/* A voter hands its vote to a learner that is up. Without one, three voters must remain. */
int sluice_member_remove(sluice_session* session, uint64_t tag, uint32_t node);
/* Removes the node, so that exactly `voters` remain. 0: as sluice_member_remove(). */
int sluice_member_shrink(sluice_session* session, uint64_t tag, uint32_t node, uint32_t voters);
int sluice_member_replace(sluice_session* session, uint64_t tag, uint32_t node, uint32_t by);
int sluice_member_move(sluice_session* session, uint64_t tag, uint32_t node, const char* address);
/* `to` 0: the follower with the most entries. Event: index, the number of the new leader. */
int sluice_leader_transfer(sluice_session* session, uint64_t tag, uint32_t group, uint32_t to);

/* --- names and options of groups (session.h), since 0.5.0 ------------------------------------ */

/* Event: index, the number of the group with this name; or SLUICE_UNKNOWN_GROUP. A number is never
 * used again, so it does not move to a later group of the same name. */
int sluice_group_find(sluice_session* session, uint64_t tag, const char* name);
/* The same, but it creates the group if there is none. All callers get the same group. `replicas`
 * is as for sluice_groups_create_placed(). */
int sluice_group_open(sluice_session* session, uint64_t tag, const char* name, uint32_t replicas);
/* Event: entries, one for each group whose name begins with `prefix`, by name. Its data is the
 * name, and its index the number of the group. `after` (or NULL) is the last name of an earlier
 * event. `count_max` 0: all. Since 0.6.0. */
int sluice_logs(sluice_session* session, uint64_t tag, const char* prefix, const char* after,
                uint32_t count_max);
/* Deletes the group that has the name now. The event comes when the name is free. Since 0.6.0. */
int sluice_group_delete_named(sluice_session* session, uint64_t tag, const char* name);

enum { SLUICE_SET_WRITER_ONLY = 1, SLUICE_SET_CONSUMER_BYTES_MAX = 2 };

/* Event: group_options. */
int sluice_group_options_get(sluice_session* session, uint64_t tag, uint32_t group);
/* Changes the options that `fields` names (SLUICE_SET_...). The others stay as they are.
 * Event: group_options, after the change. */
int sluice_group_options_set(sluice_session* session, uint64_t tag, uint32_t group,
                             const sluice_group_options* options, uint32_t fields);

/* --- a write-ahead log (log_writer.h), since 0.5.0 ------------------------------------------- */

/* The one writer of a log. The log always has a prefix of the records that it has taken, each once.
 *
 * An append that returns 0 has taken its record. If its event has a code, even SLUICE_OVERLOADED,
 * the writer has stopped, and all later appends fail: reopen it, and replay the log.
 *
 * An append that returns a code has not taken its record, and the writer goes on. Repeat that
 * append before you make the next one: after SLUICE_OVERLOADED, take events or see sluice_room().
 */
typedef struct sluice_writer sluice_writer;

/* Fences all earlier writers of the log. Event: index, the end of the log. Until this event has
 * come without a code, the writer's requests return SLUICE_INVALID_REQUEST. Free the writer also
 * after an event with a code. */
int sluice_writer_open(sluice_session* session, uint64_t tag, uint32_t group,
                       sluice_writer** writer);
/* Event: index, checkpoint. */
int sluice_writer_append(sluice_writer* writer, uint64_t tag, const void* data, size_t size);
/* Appends 1 to 2^20 records, all or none. `data` has them in an encoding of your choice. Readers
 * can split it if each record follows its size, in 4 bytes, little-endian.
 * Event: index, of the first record; checkpoint, whose index is that of the last. */
int sluice_writer_append_atomic(sluice_writer* writer, uint64_t tag, const void* data, size_t size,
                                uint32_t records);
/* The event has no code if this was still the log's writer at some moment after the call.
 * SLUICE_FENCED: it is not. After a time-out of this request the writer goes on. */
int sluice_writer_check_owner(sluice_writer* writer, uint64_t tag);
/* It cancels no append and does not wait. The log stays fenced. If the writer has acquired it, the
 * session releases it. A sluice_acquire() that still waits ends within its lease. If it gets the
 * log meanwhile, the session releases that too. */
void sluice_writer_free(sluice_writer* writer);

/* From here to sluice_writer_group_delete() since 0.6.0. */
typedef struct sluice_acquire_options {
  size_t size;
  const char* owner;
  uint32_t lease_ms;
  uint32_t wait_ms; /* until the log is free; 0: not at all; SLUICE_FOREVER: without a limit */
  uint64_t force;   /* not 0: takes the log at once, also from a living owner */
} sluice_acquire_options;

/* Like sluice_writer_open(), but it waits until the log is free. SLUICE_CONFLICT: it is not. */
int sluice_acquire(sluice_session* session, uint64_t tag, uint32_t group,
                   const sluice_acquire_options* options, sluice_writer** writer);
/* Event: tenure. */
int sluice_tenure_get(sluice_session* session, uint64_t tag, uint32_t group);
/* Sets a number that is higher than that of each earlier tenure; 0 after sluice_writer_open(). */
int sluice_writer_token(const sluice_writer* writer, uint64_t* token);
/* Stops the writer, and opens its successor like sluice_writer_open(). Keep `writer` until the
 * event has come. SLUICE_FENCED: another one came between. */
int sluice_writer_reopen(sluice_writer* writer, uint64_t tag, sluice_writer** successor);
/* Stops the writer. After its appends, the next one can acquire the log at once. */
int sluice_writer_release(sluice_writer* writer, uint64_t tag);
/* These three are like those of the session, but fail with SLUICE_FENCED if the log has another
 * writer. The trim keeps all that a replay from `saved` needs, which may have only an index. */
int sluice_writer_trim(sluice_writer* writer, uint64_t tag, const sluice_checkpoint* saved);
int sluice_writer_options_set(sluice_writer* writer, uint64_t tag,
                              const sluice_group_options* options, uint32_t fields);
int sluice_writer_group_delete(sluice_writer* writer, uint64_t tag);

/* Event: entries, the next ones after the checkpoint (NULL: from the beginning); offset. Without
 * any, it waits up to `wait_ms`. It has none only if none was acknowledged before the call.
 * SLUICE_CONFLICT: the log does not have the checkpoint's record. SLUICE_TRIMMED: records after it
 * are deleted. After a temporary code, repeat the request. */
int sluice_replay(sluice_session* session, uint64_t tag, uint32_t group,
                  const sluice_checkpoint* after, uint32_t wait_ms);
/* Sets the checkpoint of the entry's last record, from which a replay continues. */
int sluice_entry_checkpoint(const sluice_entry* entry, sluice_checkpoint* checkpoint);

/* It never grows. Since 0.6.0, as is the next function. */
typedef struct sluice_record {
  const void* data; /* points into the entry's data */
  size_t size;
} sluice_record;

/* Sets `*count` to the number of records in an entry, and fills `records` with the first
 * `count_max` of them. A normal entry is one record. SLUICE_BAD_CONTENT: an atomic one has another
 * encoding than that of sluice_writer_append_atomic(). */
int sluice_entry_split(const sluice_entry* entry, sluice_record* records, size_t count_max,
                       size_t* count);

/* --- all logs under a prefix (log_feed.h), since 0.6.0 --------------------------------------- */

typedef struct sluice_feed sluice_feed;

/* It never grows. */
typedef struct sluice_log_checkpoint {
  const char* name;
  sluice_checkpoint checkpoint;
} sluice_log_checkpoint;

typedef struct sluice_feed_options {
  size_t size;
  const char* prefix; /* it ends with '/'; NULL: all named logs */
  const sluice_log_checkpoint* checkpoints;
  size_t checkpoint_count;
  const char* name; /* of the standby for which trims wait; NULL: they do not wait */
  uint64_t keep_bytes;
  uint64_t read_ahead_bytes;
} sluice_feed_options;

/* Until its event has come without a code, the feed's functions return SLUICE_INVALID_REQUEST.
 * Free the feed also after an event with a code. */
int sluice_feed_open(sluice_session* session, uint64_t tag, const sluice_feed_options* options,
                     sluice_feed** feed);
/* Event: log_events. It has none if `wait_ms` is over. One request may wait at a time. */
int sluice_feed_next(sluice_feed* feed, uint64_t tag, uint32_t wait_ms);
/* The standby no longer needs the entries before `next`. No event comes. */
int sluice_feed_confirm(sluice_feed* feed, uint32_t group, uint64_t next);
/* After SLUICE_LOG_LOST: goes on behind `after` (NULL: from the beginning). No event comes. */
int sluice_feed_seek(sluice_feed* feed, const char* name, const sluice_checkpoint* after);
/* A named standby stays. */
void sluice_feed_free(sluice_feed* feed);

/* Event: standbys. */
int sluice_standbys(sluice_session* session, uint64_t tag);
int sluice_standby_forget(sluice_session* session, uint64_t tag, const char* prefix,
                          const char* name);

/* --- consumers (consumer.h) ------------------------------------------------------------------ */

typedef struct sluice_consumer sluice_consumer;

enum {
  SLUICE_SHARED = 1, /* shares its logs; without this it has one, and fences the previous owner */
  SLUICE_START_AT_END = 2,
  SLUICE_SKIP_TRIMMED = 4,
  SLUICE_REWIND = 8,       /* goes on if a log has lost entries that were read; since 0.3.0 */
  SLUICE_SKIP_DELETED = 16 /* goes on with the other logs if one is deleted; since 0.3.0 */
};

typedef struct sluice_consumer_options {
  size_t size;
  const char* name;
  const uint32_t* groups;
  size_t group_count;
  uint32_t flags;
  uint32_t count_max;
  uint32_t lease_ms;
  uint32_t work_ms_max; /* SLUICE_FOREVER: no limit */
  uint64_t from;
  uint64_t read_ahead_bytes;
  uint64_t forget_after_ms; /* since 0.3.0 */
} sluice_consumer_options;

int sluice_consumer_open(sluice_session* session, const sluice_consumer_options* options,
                         sluice_consumer** consumer);
/* Event: entries, offset, skipped, rewound, deleted. It has no entries if `wait_ms` is over. */
int sluice_consumer_next(sluice_consumer* consumer, uint64_t tag, uint32_t wait_ms);
int sluice_consumer_commit(sluice_consumer* consumer, uint64_t tag, const sluice_offset* offset);
/* Event: offsets, of which only `group` is set. */
int sluice_consumer_logs(sluice_consumer* consumer, uint64_t tag);
/* Continues a log that the consumer owns at `index`. A sluice_consumer_next() from before has
 * entries of the old position, or none. Since 0.3.0. */
int sluice_consumer_seek(sluice_consumer* consumer, uint64_t tag, uint32_t group, uint64_t index);
void sluice_consumer_free(sluice_consumer* consumer);

/* --- a node in this process (engine.h, config.h) --------------------------------------------- */

typedef struct sluice_node sluice_node;

typedef struct sluice_node_options {
  size_t size;
  const char* cluster_name;
  const char* data_dir;
  const char* listen;
  const char* peers; /* "1=host:port,2=host:port"; the data directory remembers them */
  uint32_t node_id;
  uint32_t groups;
  /* Other fields of sluice::Config, and then NULL: "shards=2", "fsync=never", "pin=0",
   * "tls_dir=/etc/sluice", "io_backend=epoll", "extra_data_dirs=/mnt/b,/mnt/c". Beyond loopback, a
   * node needs "tls_dir" or "open=1", and the start of a new cluster waits for `sluice init`. */
  const char* const* settings;
  /* Gets the lines for the operator, on a thread of the node, until the node and its replicas are
   * freed. `level` is 0 to 3: debug, info, warning, error. */
  void (*on_notice)(void* user, int level, const char* line);
  void* user;
  /* The fields below since 0.3.0. Instead of `peers`: "host:port,host:port" of a running cluster.
   * The node gets its number there, and begins as a learner. Later starts ask nobody. */
  const char* join;
  const char* address; /* with `join`: where the others reach this node; NULL: at `listen` */
  /* Threads of the node call it during the start, also concurrently. Not 0: the start fails soon.
   */
  int (*start_stopped)(void* user);
} sluice_node_options;

/* Blocks until the log is recovered. */
int sluice_node_start(const sluice_node_options* options, sluice_node** node);
uint16_t sluice_node_port(const sluice_node* node);
uint32_t sluice_node_id(const sluice_node* node); /* since 0.3.0 */
/* Opens a session with the node's cluster. Leave `nodes` and `cluster_name` NULL. Without `tls_dir`
 * the session has the node's certificate. Since 0.5.0. */
int sluice_node_session(sluice_node* node, const sluice_session_options* options,
                        sluice_queue* queue, sluice_session** session);
/* Asks the node and its replicas to stop. */
void sluice_node_stop(sluice_node* node);
/* Blocks until the node has stopped. SLUICE_IO: it stopped by itself. One thread at a time. */
int sluice_node_wait(sluice_node* node);
/* The node stops now, or with its last replica. Not inside on_notice. */
void sluice_node_free(sluice_node* node);

/* --- state machines (state_machine.h, replica.h) --------------------------------------------- */

typedef struct sluice_replica sluice_replica;
/* Each of these three is valid during the call that gets it. */
typedef struct sluice_replies sluice_replies;
typedef struct sluice_snapshot_writer sluice_snapshot_writer;
typedef struct sluice_snapshot_reader sluice_snapshot_reader;

typedef struct sluice_position {
  uint64_t index;
  uint64_t term;
  uint64_t checksum;
} sluice_position;

/* One thread calls these functions, but `write` and `release` can run beside it. Each returns 0.
 * Another value stops the replica, except from `write`, or after sluice_snapshot_read() failed:
 * then the replica tries again. */
typedef struct sluice_machine {
  size_t size;
  void* user;
  int (*apply)(void* user, const sluice_entry* entries, size_t count, const sluice_position* after,
               sluice_replies* replies);
  /* Sets `*frozen` to a view of the state that later entries do not change. */
  int (*freeze)(void* user, void** frozen);
  int (*write)(void* user, void* frozen, sluice_snapshot_writer* writer);
  int (*restore)(void* user, const sluice_position* position, sluice_snapshot_reader* reader);
  /* The others may be NULL. */
  void (*release)(void* user, void* frozen);
  int (*open)(void* user, sluice_position* position);
  int (*clear)(void* user);
  int (*on_role)(void* user, int is_leader, uint64_t term);
  /* Since 0.3.0. `buffer` has `size` zeros: copy the text of save_log_id into it. */
  int (*save_log_id)(void* user, const char* id);
  int (*load_log_id)(void* user, char* buffer, size_t size);
  int (*on_active_version)(void* user, uint32_t version);
  void (*on_replica_stopped)(void* user, const char* problem);
} sluice_machine;

/* A function of the machine may call this before it returns a failure. The text becomes a part of
 * the replica's problem, and of the node's notice. */
void sluice_machine_error(const char* text);

/* Sets the reply to entries[entry]. */
int sluice_reply(sluice_replies* replies, size_t entry, const void* data, size_t size);
int sluice_snapshot_write(sluice_snapshot_writer* writer, const void* data, size_t size);
/* Adds an item to the digest of the snapshot, which the replicas compare. */
int sluice_snapshot_digest(sluice_snapshot_writer* writer, const void* item, size_t size);
/* `*count` is less than `size` only at the end of the snapshot. */
int sluice_snapshot_read(sluice_snapshot_reader* reader, void* buffer, size_t size, size_t* count);

typedef struct sluice_replica_options {
  size_t size;
  uint32_t group;
  uint32_t timeout_ms;
  uint64_t snapshot_every;
  uint64_t inflight_max;
  uint64_t keep_bytes; /* UINT64_MAX: all */
  uint64_t lag_bytes_max;
  uint32_t version; /* this and the next one since 0.3.0 */
  uint32_t clear_foreign_state;
} sluice_replica_options;

enum { SLUICE_STARTING, SLUICE_RESTORING, SLUICE_RUNNING, SLUICE_STOPPED };

typedef struct sluice_replica_state {
  size_t size; /* set it before the call */
  uint32_t phase;
  uint32_t leader;
  uint64_t applied_index;
  uint64_t commit_index;
  uint64_t first_index;
  uint64_t snapshot_index;
  char problem[512];
  uint64_t active_version; /* this and the next one since 0.3.0 */
  uint64_t differs_index;
} sluice_replica_state;

int sluice_replica_start(sluice_node* node, const sluice_replica_options* options,
                         const sluice_machine* machine, sluice_queue* queue,
                         sluice_replica** replica);
/* Event: index, reply. */
int sluice_replica_propose(sluice_replica* replica, uint64_t tag, const void* command, size_t size);
/* Calls `look` on the machine's thread, with the machine's `user`. The event follows. If the event
 * has a code, `look` was not called. */
int sluice_replica_read(sluice_replica* replica, uint64_t tag, int linearizable,
                        void (*look)(void* user, void* argument), void* argument);
/* Event: index. */
int sluice_replica_snapshot(sluice_replica* replica, uint64_t tag);
int sluice_replica_status(const sluice_replica* replica, sluice_replica_state* state);
/* Afterwards no function of the machine runs. Not inside one of them. */
void sluice_replica_free(sluice_replica* replica);

#ifdef __cplusplus
}
#endif
#pragma GCC visibility pop
#endif
