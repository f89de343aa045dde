// The appends and the reads of consumers share the connections of the Cluster, but use no tasks:
// the tag of each request is its callback.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "engine/session/done.h"

namespace sluice::session {

inline constexpr std::size_t kEntryBytesMax = 16u << 20;  // no cluster takes more

/// For Cluster::Options::data_path. It has no state, so all clusters share it.
[[nodiscard]] client::Events& data_path();

template <class Answer>
using Callback = std::move_only_function<void(const Answer&)>;

/// Returns the tag for one append, read or log_end(). The tag owns the callback, so turn until the
/// cluster is closed() before you destroy it: then each request has had its outcome.
template <class Answer>
[[nodiscard]] std::uint64_t tag_of(Callback<Answer> callback) {
  const auto tag = reinterpret_cast<std::uint64_t>(new Callback<Answer>(std::move(callback)));
  SLUICE_CHECK(tag < Cluster::kOwnTags);
  return tag;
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
