// The writer of a log, and the checkpoints of sluice.h.
#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <tuple>
#include <utility>

#include "engine/c/session.h"

using namespace sluice;
using namespace sluice::c;

namespace sluice::c {

/// The session's thread fills it once. The handle may be freed before that.
class WriterSlot {
 public:
  void set(client::LogWriter writer) {
    writer_ = std::move(writer);
    is_set_.store(true, std::memory_order_release);
  }

  [[nodiscard]] const client::LogWriter& get() const {
    require(is_set_.load(std::memory_order_acquire),
            "the writer is not open: sluice_writer_open() has failed, or its event has not come");
    return *writer_;
  }

 private:
  std::optional<client::LogWriter> writer_;
  std::atomic<bool> is_set_ = false;
};

}  // namespace sluice::c

struct sluice_writer {
  std::shared_ptr<Queue> queue;
  std::shared_ptr<WriterSlot> slot;
  std::stop_source freed{};
};

namespace {

constexpr uint32_t kRecordsMax = 1u << 20;  // as sluice.h says

void fill_written(Event& event, const client::Outcome<client::Written>& written) {
  if (!written) return event.fail(written.error());
  event.index = written->first.value();
  event.checkpoint = checkpoint_of(written->checkpoint);
}

/// It throws only if the writer has not taken the record.
void append(sluice_writer& writer, uint64_t tag, std::span<const std::byte> data,
            uint32_t records) {
  const client::LogWriter& open = writer.slot->get();
  if (writer.queue->try_append([&] { return Queue::append(open, tag, data, records); })) return;
  const auto begin = [&] {
    auto taken = open.try_append(data, records);
    if (!taken) {
      throw Failure(Errc::kOverloaded,
                    "the calls in flight have reached inflight_bytes_max: wait for some of them, "
                    "and repeat this append");
    }
    return std::move(*taken);
  };
  writer.queue->submit(tag, begin, &fill_written, Overload::kIsEvent);
}

/// `begin()` returns the future of the writer. `from` is a session or a writer.
template <class Handle, class Begin>
int open_writer(Handle* from, uint64_t tag, sluice_writer** writer, Begin begin) {
  std::unique_ptr<sluice_writer> made;
  int code = guarded([&] {
    given(writer) = nullptr;
    made.reset(new sluice_writer{given(from).queue, std::make_shared<WriterSlot>()});
  });
  if (code != SLUICE_OK) return code;
  // Another thread can take the event, and use the writer, before this function returns.
  *writer = made.get();
  const auto fill = [slot = made->slot](Event& event, client::Outcome<client::LogWriter> opened) {
    if (!opened) return event.fail(opened.error());
    set_only_index(event, opened->end().value());
    slot->set(*std::move(opened));
  };
  code = guarded([&, queue = from->queue] { queue->submit(tag, begin, fill); });
  if (code == SLUICE_OK) {
    std::ignore = made.release();
  } else {
    *writer = nullptr;
  }
  return code;
}

void fill_done(Event& event, const client::Outcome<void>& outcome) {
  if (!outcome) event.fail(outcome.error());
}

/// `begin(open)` returns a future.
template <class Begin, class Fill>
int ask_writer(sluice_writer* writer, uint64_t tag, Begin begin, Fill fill) {
  return guarded(
      [&] { given(writer).queue->submit(tag, [&] { return begin(writer->slot->get()); }, fill); });
}

}  // namespace

int sluice_writer_open(sluice_session* session, uint64_t tag, uint32_t group,
                       sluice_writer** writer) {
  return open_writer(session, tag, writer, [&] { return session->object.writer(GroupId(group)); });
}

int sluice_acquire(sluice_session* session, uint64_t tag, uint32_t group,
                   const sluice_acquire_options* options, sluice_writer** writer) {
  return open_writer(session, tag, writer, [&] {
    const sluice_acquire_options from = versioned(options);
    client::AcquireOptions to{.force = from.force != 0};
    set_unless_zero(to.owner, from.owner);
    set_unless_zero(to.lease_ms, from.lease_ms);
    if (from.wait_ms != SLUICE_FOREVER) to.wait_ms = from.wait_ms;
    return sluice::session::Binding::acquire(session->object, GroupId(group), std::move(to),
                                             (*writer)->freed.get_token());
  });
}

int sluice_writer_reopen(sluice_writer* writer, uint64_t tag, sluice_writer** successor) {
  return open_writer(writer, tag, successor, [&] { return writer->slot->get().reopen(); });
}

int sluice_writer_token(const sluice_writer* writer, uint64_t* token) {
  return guarded([&] { given(token) = given(writer).slot->get().token(); });
}

int sluice_writer_append(sluice_writer* writer, uint64_t tag, const void* data, size_t size) {
  return guarded([&] { append(given(writer), tag, bytes_at(data, size), /*records=*/0); });
}

int sluice_writer_append_atomic(sluice_writer* writer, uint64_t tag, const void* data, size_t size,
                                uint32_t records) {
  return guarded([&] {
    require(records >= 1 && records <= kRecordsMax, "an atomic append has 1 to 2^20 records");
    append(given(writer), tag, bytes_at(data, size), records);
  });
}

int sluice_writer_check_owner(sluice_writer* writer, uint64_t tag) {
  return ask_writer(writer, tag, std::mem_fn(&client::LogWriter::check_owner), &fill_done);
}

int sluice_writer_release(sluice_writer* writer, uint64_t tag) {
  return ask_writer(writer, tag, std::mem_fn(&client::LogWriter::release), &fill_done);
}

int sluice_writer_group_delete(sluice_writer* writer, uint64_t tag) {
  return ask_writer(writer, tag, std::mem_fn(&client::LogWriter::delete_group), &fill_done);
}

int sluice_writer_trim(sluice_writer* writer, uint64_t tag, const sluice_checkpoint* saved) {
  const auto begin = [&](const client::LogWriter& open) {
    return open.trim(client::Checkpoint{Index(given(saved).index), Term(saved->term),
                                        Sequence(saved->sequence)});
  };
  return ask_writer(writer, tag, begin, [](Event& event, const client::Outcome<Index>& first) {
    first ? set_only_index(event, first->value()) : event.fail(first.error());
  });
}

int sluice_writer_options_set(sluice_writer* writer, uint64_t tag,
                              const sluice_group_options* options, uint32_t fields) {
  const auto begin = [&](const client::LogWriter& open) {
    return open.set_options(options_change(options, fields));
  };
  return ask_writer(writer, tag, begin, [](Event& event, const client::Outcome<GroupOptions>& now) {
    now ? set_group_options(event, *now) : event.fail(now.error());
  });
}

void sluice_writer_free(sluice_writer* writer) {
  if (writer != nullptr) writer->freed.request_stop();
  delete writer;
}

int sluice_entry_checkpoint(const sluice_entry* entry, sluice_checkpoint* checkpoint) {
  return guarded([&] {
    const uint32_t later = std::max(given(entry).records, 1u) - 1;
    // The sequence that a state machine gets is its producer's, which a replay does not compare.
    const bool has_sequence = entry->sequence != 0 && entry->producer == 0;
    given(checkpoint) = {entry->index + later, entry->term,
                         has_sequence ? entry->sequence + later : 0};
  });
}

int sluice_entry_split(const sluice_entry* entry, sluice_record* records, size_t count_max,
                       size_t* count) {
  return guarded([&] {
    given(count) = 0;
    require(records != nullptr || count_max == 0, "an argument is NULL");
    const client::Entry whole{.index = Index(given(entry).index),
                              .term = Term(entry->term),
                              .data = bytes_at(entry->data, entry->size),
                              .records = entry->records,
                              .codec = static_cast<Codec>(entry->codec)};
    const auto split = client::records_of(whole);
    if (!split) throw Failure(split.error().code, split.error().message);
    *count = split->size();
    for (size_t i = 0; i < std::min(*count, count_max); ++i)
      records[i] = {(*split)[i].data(), (*split)[i].size()};
  });
}
