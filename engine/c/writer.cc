// The writer of a log, and the checkpoints of sluice.h.
#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <span>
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
};

namespace {

constexpr uint32_t kRecordsMax = 1u << 20;  // as sluice.h says

void fill_written(Event& event, const client::Outcome<client::Written>& written) {
  if (!written) return event.fail(written.error());
  const client::Checkpoint& last = written->checkpoint;
  event.index = written->first.value();
  event.checkpoint = {last.index.value(), last.term.value(), last.sequence.value()};
}

/// It throws only if the writer has not taken the record.
void append(sluice_writer& writer, uint64_t tag, std::span<const std::byte> data,
            uint32_t records) {
  const auto begin = [&] {
    auto taken = writer.slot->get().try_append(data, records);
    if (!taken) {
      throw Failure(Errc::kOverloaded,
                    "the calls in flight have reached inflight_bytes_max: wait for some of them, "
                    "and repeat this append");
    }
    return std::move(*taken);
  };
  writer.queue->submit(tag, begin, &fill_written, Overload::kIsEvent);
}

}  // namespace

int sluice_writer_open(sluice_session* session, uint64_t tag, uint32_t group,
                       sluice_writer** writer) {
  std::unique_ptr<sluice_writer> made;
  int code = guarded([&] {
    given(writer) = nullptr;
    made.reset(new sluice_writer{given(session).queue, std::make_shared<WriterSlot>()});
  });
  if (code != SLUICE_OK) return code;
  // Another thread can take the event, and use the writer, before this function returns.
  *writer = made.get();
  const auto begin = [&] { return session->object.writer(GroupId(group)); };
  const auto fill = [slot = made->slot](Event& event, client::Outcome<client::LogWriter> opened) {
    if (!opened) return event.fail(opened.error());
    set_only_index(event, opened->end().value());
    slot->set(*std::move(opened));
  };
  code = guarded([&] { session->queue->submit(tag, begin, fill); });
  if (code == SLUICE_OK) {
    std::ignore = made.release();
  } else {
    *writer = nullptr;
  }
  return code;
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
  const auto begin = [&] { return writer->slot->get().check_owner(); };
  const auto fill = [](Event& event, const client::Outcome<void>& outcome) {
    if (!outcome) event.fail(outcome.error());
  };
  return guarded([&] { given(writer).queue->submit(tag, begin, fill); });
}

void sluice_writer_free(sluice_writer* writer) { delete writer; }

int sluice_entry_checkpoint(const sluice_entry* entry, sluice_checkpoint* checkpoint) {
  return guarded([&] {
    const uint32_t later = std::max(given(entry).records, 1u) - 1;
    // The sequence that a state machine gets is its producer's, which a replay does not compare.
    const bool has_sequence = entry->sequence != 0 && entry->producer == 0;
    given(checkpoint) = {entry->index + later, entry->term,
                         has_sequence ? entry->sequence + later : 0};
  });
}
