// The newest record of each key, in the order of the keys: a B+ tree that copies on write.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "tools/listeners/etcd/store/record.h"

namespace sluice::etcd {

/// A copy costs one reference count, and can go to another thread. While it exists, a change copies
/// the nodes on its path once. The index does not own the records.
class KeyIndex {
 public:
  KeyIndex() = default;
  KeyIndex(const KeyIndex& other);
  KeyIndex(KeyIndex&& other) noexcept;
  KeyIndex& operator=(KeyIndex other) noexcept;
  ~KeyIndex();

  /// Returns the newest record, which can be a deletion, or nullptr.
  [[nodiscard]] const Record* find(std::string_view key) const;
  /// Calls `visitor` with the newest record of each key, deletions too, until it returns false.
  using Visitor = std::function<bool(const Record&)>;
  void scan(KeyRange range, const Visitor& visitor) const;
  /// Returns the number of keys that exist at `revision`. It visits only the nodes that have
  /// changed since then, and those at both ends of the range.
  [[nodiscard]] std::int64_t count(KeyRange range, Revision revision) const;

  /// Returns the record that `record` replaces, or nullptr.
  const Record* put(const Record& record);
  /// Precondition: `deletion` is the newest record of its key.
  void erase(const Record& deletion);

  struct Node;

 private:
  Node* root_ = nullptr;
};

}  // namespace sluice::etcd
