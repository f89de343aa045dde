// The appends and the reads of consumers share the connections of the Cluster, but use no tasks:
// the tag of each request is the address of its handler.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "engine/session/done.h"
#include "wire/batch.h"

namespace sluice::session {

inline constexpr std::size_t kEntryBytesMax = BatchBuilder::entry_bytes_for(16u << 20);

/// Refuses an entry that no cluster takes, before it is copied.
[[nodiscard]] inline std::optional<Error> size_problem(std::size_t size_bytes) {
  if (size_bytes <= kEntryBytesMax) return std::nullopt;
  return Error{Errc::kTooLarge, "the entry has " + std::to_string(size_bytes) +
                                    " bytes, but no cluster takes more than " +
                                    std::to_string(kEntryBytesMax)};
}

/// For Cluster::Options::data_path. It has no state, so all clusters share it.
[[nodiscard]] client::Events& data_path();

/// Gets the answer to one append, read or log_end(), and must live until then. Each request has had
/// its answer when the cluster is closed().
template <class Answer>
class Handler {
 public:
  virtual ~Handler() = default;
  virtual void take(const Answer& answer) = 0;

  [[nodiscard]] std::uint64_t tag() {
    const auto address = reinterpret_cast<std::uint64_t>(this);
    SLUICE_CHECK(address < Cluster::kOwnTags);
    return address;
  }
};

template <class Answer>
using Callback = std::move_only_function<void(const Answer&)>;

/// Returns the tag of a handler that owns the callback, and frees itself with the answer.
template <class Answer>
[[nodiscard]] std::uint64_t tag_of(Callback<Answer> callback) {
  struct Once final : Handler<Answer> {
    explicit Once(Callback<Answer> own) : call(std::move(own)) {}
    void take(const Answer& answer) override { std::unique_ptr<Once>(this)->call(answer); }
    Callback<Answer> call;
  };
  return (new Once(std::move(callback)))->tag();
}

[[nodiscard]] inline std::string copy_of(std::span<const std::byte> data) {
  return std::string(std::string_view(reinterpret_cast<const char*>(data.data()), data.size()));
}
/// Returns a batch with copies of the entries that have data. The data is in one piece, as sluice.h
/// promises.
[[nodiscard]] Batch copy_entries(std::span<const client::Entry> entries, const Offset& offset);
/// The same for some entries of `read`, whose memory it takes.
[[nodiscard]] Batch take_entries(admin::Read& read, std::span<const client::Entry> entries,
                                 const Offset& offset);

}  // namespace sluice::session
