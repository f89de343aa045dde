// Objects as the files of a directory.
#pragma once

#include <memory>
#include <string>

#include "tools/objects/store.h"

namespace sluice::tools::objects {

/// The directory need not exist yet.
[[nodiscard]] std::unique_ptr<Store> open_directory(const std::string& path);

}  // namespace sluice::tools::objects
