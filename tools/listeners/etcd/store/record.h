// One version of a key, and a range of keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

namespace sluice::etcd {

using Revision = std::int64_t;
using LeaseId = std::int64_t;  // 0: none

/// A put or a deletion. It is immutable once the store has it, and is one allocation with its key
/// and value. A pointer is valid as long as the View or History that gave it.
struct Record {
  Revision mod_revision = 0;
  Revision create_revision = 0;
  std::int64_t version = 0;  // 0: a deletion
  LeaseId lease = 0;
  /// The version before this one, or nullptr. Follow it only if mod_revision is at least
  /// History::first_revision(), as every revision above the compaction is. Otherwise it may dangle.
  const Record* previous = nullptr;
  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
  std::uint64_t position = 0;  // in the history of this replica

  /// The quota counts this for each record, beside its key and value.
  static constexpr std::uint64_t kOverheadBytes = 96;

  struct Free {
    void operator()(const Record* record) const;
  };
  using Owner = std::unique_ptr<Record, Free>;
  /// The caller fills data().
  [[nodiscard]] static Owner allocate(std::uint32_t key_bytes, std::uint32_t value_bytes);
  [[nodiscard]] static Owner make(std::string_view key, std::string_view value);

  [[nodiscard]] char* data() { return reinterpret_cast<char*>(this + 1); }
  [[nodiscard]] std::string_view key() const {
    return {reinterpret_cast<const char*>(this + 1), key_bytes};
  }
  [[nodiscard]] std::string_view value() const {
    return {reinterpret_cast<const char*>(this + 1) + key_bytes, value_bytes};
  }
  [[nodiscard]] bool is_deletion() const { return version == 0; }
  [[nodiscard]] std::uint64_t cost_bytes() const {
    return kOverheadBytes + key_bytes + value_bytes;
  }

  /// Returns the prev_kv of this event, or nullptr. Precondition: it is in the history.
  [[nodiscard]] const Record* replaced() const {
    return previous != nullptr && !previous->is_deletion() ? previous : nullptr;
  }
  /// Returns true if at() passes at most `steps_max` versions. It has the same precondition.
  [[nodiscard]] bool is_near(Revision revision, int steps_max) const {
    const Record* record = this;
    for (; record != nullptr && record->mod_revision > revision; record = record->previous) {
      if (steps_max-- == 0) return false;
    }
    return true;
  }
  /// Returns the key's value at `revision`, or nullptr. Precondition: that is not compacted.
  [[nodiscard]] const Record* at(Revision revision) const {
    const Record* record = this;
    while (record != nullptr && record->mod_revision > revision) record = record->previous;
    return record != nullptr && !record->is_deletion() ? record : nullptr;
  }
};

/// Keys as etcd's requests name them.
struct KeyRange {
  std::string_view key;
  std::string_view end;  // empty: only `key`; "\0": all keys from `key` on; else exclusive

  [[nodiscard]] static KeyRange all() { return {{}, {"\0", 1}}; }
  [[nodiscard]] bool is_single() const { return end.empty(); }
  [[nodiscard]] bool is_open() const { return end.size() == 1 && end[0] == '\0'; }
  [[nodiscard]] bool ends_before(std::string_view other) const {
    return is_single() ? other > key : !is_open() && other >= end;
  }
  [[nodiscard]] bool contains(std::string_view other) const {
    return other >= key && !ends_before(other);
  }
};

}  // namespace sluice::etcd
