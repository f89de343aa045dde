// What the data directory of a stopped node says of its cluster, for decisions before the start.
#pragma once

#include <string>

#include "engine/join/directory.h"

namespace sluice::tools {

using joining::DirectoryState;

/// Changes nothing. Throws Failure.
[[nodiscard]] DirectoryState look_into_directory(const std::string& data_dir);

}  // namespace sluice::tools
