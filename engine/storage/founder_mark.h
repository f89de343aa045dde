// The empty folder `unfounded` of a data directory. The directory was made to found a cluster, with
// --peer or by a restore, and has not stored its members yet. It must not join a running cluster
// under its node number: the node of that number has voted and acknowledged with another directory.
//
// Older versions ignore the mark. It is a folder because Io makes and removes those without a wait.
#pragma once

#include <cstdint>
#include <string>

#include "engine/io/io.h"

namespace sluice::storage {

inline constexpr const char* kFounderMark = "/unfounded";

/// It is durable after the next sync of `data_dir`. Returns 0 or -errno.
[[nodiscard]] inline std::int32_t set_founder_mark(io::Io& io, const std::string& data_dir) {
  int error = 0;
  return io.make_directory((data_dir + kFounderMark).c_str(), error) ? 0 : -error;
}

inline void remove_founder_mark(io::Io& io, const std::string& data_dir) {
  io.remove_directory((data_dir + kFounderMark).c_str());
}

[[nodiscard]] inline bool has_founder_mark(io::Io& io, const std::string& data_dir) {
  int error = 0;
  return io.list_directory((data_dir + kFounderMark).c_str(), error).has_value();
}

}  // namespace sluice::storage
