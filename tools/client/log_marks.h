// What the special producers of a log say about it: its admin mark, its writer and its options.
#pragma once

#include <string>
#include <string_view>

#include "tools/client/loop.h"
#include "wire/writers.h"

namespace sluice::tools {

struct LogMark {
  client::LogEndOutcome end;
  std::string problem;  // for people, unless end.code is kOk
};

/// Asks the group's leader where this producer with epochs stands. Throws Stopped, and as
/// ClientLoop does.
[[nodiscard]] LogMark ask_mark(const ClusterOptions& cluster, GroupId group, ProducerId producer);

/// `end` is the answer for kOptionsProducer.
[[nodiscard]] GroupOptions options_at(const client::LogEndOutcome& end);
/// `end` is the answer for kWriterProducer. Returns "none", "open" or "closed". A writer stays open
/// when its process ends.
[[nodiscard]] std::string_view writer_at(const client::LogEndOutcome& end);
/// `end` is the answer for kAdminProducer. Returns what a listener keeps in the group, or nothing.
[[nodiscard]] std::string_view store_at(const client::LogEndOutcome& end, GroupId group);

}  // namespace sluice::tools
