// What a client wants to read.
#pragma once

#include <cstdint>

#include "engine/group/holds.h"
#include "wire/ids.h"

namespace sluice::serving {

struct ReadRequest {
  std::uint64_t id = 0;
  GroupId group;
  Index from;
  std::uint32_t count_max = 0;  // of entries; 0: no bound
  std::uint32_t bytes_max = 0;  // of batches; a first batch that is larger passes
  std::uint32_t wait_ms = 0;    // for something to commit at `from`; 0: the answer leaves at once
  bool with_start = false;      // kTrimmed comes with the start of the log
  std::uint64_t since_ns = 0;   // the answer says which entries are older; 0: it does not
  bool with_counts = false;
  group::HoldRequest hold{};
};

}  // namespace sluice::serving
