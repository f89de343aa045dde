// Encrypts the objects of another store (README.md, "Encryption").
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "tools/objects/store.h"

namespace sluice::tools::objects {

/// The user's keys. The first one is current, and the others only open what they have locked.
struct KeyFile {
  std::string path;
  std::vector<std::string> keys;
  bool can_be_read_again = false;  // it is no pipe
};
/// Throws UsageError.
[[nodiscard]] KeyFile read_key_file(const std::string& path);

/// The result refuses objects that are not encrypted.
[[nodiscard]] std::unique_ptr<Store> encrypted(std::unique_ptr<Store> store, KeyFile keys);

}  // namespace sluice::tools::objects
