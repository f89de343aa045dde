// The newest manifest that this node has written or read. Any thread may call the functions.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include "tools/backup/format.h"
#include "tools/backup/index.h"
#include "tools/objects/store.h"

namespace sluice::tools::archive {

struct Publication {
  /// As those of Archive.
  [[nodiscard]] std::optional<backup::Point> end_of(GroupId group) const;
  [[nodiscard]] bool has_deletion(GroupId group) const;

  backup::Manifest manifest;  // without the names
  backup::PartPositions positions;
  std::uint64_t stored_bytes = 0;
};

class Published {
 public:
  explicit Published(objects::Store& store) : store_(store) {}

  /// From now on, only a manifest with this number is that of the cluster. 0: none is.
  void expect(std::uint64_t archive);
  /// Returns null unless the manifest is that of the cluster.
  [[nodiscard]] std::shared_ptr<const Publication> get() const;

  /// This node has written it.
  void set(backup::Manifest manifest);
  /// Throws Failure. Unless that is a StoreFailure, the manifest is forgotten.
  void reload();

  /// Of monotonic_ns(); 0: never.
  struct Times {
    std::uint64_t known_ns = 0;    // the manifest was the newest one then
    std::uint64_t changed_ns = 0;  // this node has first seen it then
    std::uint64_t grown_ns = 0;    // a manifest has shown a busy run then
  };
  [[nodiscard]] Times times() const;

 private:
  void take(backup::Manifest manifest, std::uint64_t known_ns);

  objects::Store& store_;
  mutable std::mutex mutex_;
  std::uint64_t archive_ = 0;
  std::shared_ptr<const Publication> newest_;
  Times times_;
};

}  // namespace sluice::tools::archive
