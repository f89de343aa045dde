#include "engine/session/data_path.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace sluice::session {
namespace {

class Callbacks final : public client::Events {
  template <class Answer>
  static void call(std::uint64_t tag, const Answer& answer) {
    reinterpret_cast<Handler<Answer>*>(tag)->take(answer);
  }
  void on_append(std::uint64_t tag, const client::AppendOutcome& got) override { call(tag, got); }
  void on_read(std::uint64_t tag, const client::ReadOutcome& got) override { call(tag, got); }
  void on_log_end(std::uint64_t tag, const client::LogEndOutcome& got) override { call(tag, got); }
};

}  // namespace

client::Events& data_path() {
  static auto* const callbacks = new Callbacks;  // a session may still run when the process exits
  return *callbacks;
}

Batch copy_entries(std::span<const client::Entry> entries, const Offset& offset) {
  std::size_t size_bytes = 0;
  for (const client::Entry& entry : entries) size_bytes += entry.data.size();
  const auto memory = std::make_shared_for_overwrite<std::byte[]>(size_bytes);
  Batch batch{.entries = {}, .offset = offset, .memory = memory};
  batch.entries.reserve(entries.size());
  std::byte* at = memory.get();
  for (const client::Entry& entry : entries) {
    if (entry.internal) continue;
    batch.entries.emplace_back(entry).data = {at, entry.data.size()};
    at = std::copy_n(entry.data.data(), entry.data.size(), at);
  }
  return batch;
}

Batch take_entries(admin::Read& read, std::span<const client::Entry> entries,
                   const Offset& offset) {
  Batch batch{.entries = entries.size() == read.entries.size()
                             ? std::move(read.entries)
                             : std::vector<client::Entry>(entries.begin(), entries.end()),
              .offset = offset,
              .memory = std::shared_ptr<std::byte[]>(std::move(read.memory))};
  std::erase_if(batch.entries, [](const client::Entry& entry) { return entry.internal; });
  return batch;
}

}  // namespace sluice::session
