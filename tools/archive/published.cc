#include "tools/archive/published.h"

#include <algorithm>
#include <utility>

#include "tools/backup/store.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"

namespace sluice::tools::archive {

std::optional<backup::Point> Publication::end_of(GroupId group) const {
  const auto log = manifest.logs.find(group);
  return log != manifest.logs.end() ? std::optional(log->second.end) : std::nullopt;
}

bool Publication::has_deletion(GroupId group) const {
  return group.value() < manifest.numbers && !manifest.logs.contains(group) &&
         !std::ranges::binary_search(manifest.missed, group) &&
         !std::ranges::binary_search(manifest.scratch, group);
}

void Published::expect(std::uint64_t archive) {
  const std::scoped_lock lock(mutex_);
  archive_ = archive;
}

std::shared_ptr<const Publication> Published::get() const {
  const std::scoped_lock lock(mutex_);
  return newest_ != nullptr && archive_ != 0 && newest_->manifest.archive == archive_ ? newest_
                                                                                      : nullptr;
}

Published::Times Published::times() const {
  const std::scoped_lock lock(mutex_);
  return times_;
}

void Published::set(backup::Manifest manifest) { take(std::move(manifest), monotonic_ns()); }

void Published::reload() {
  const std::uint64_t began_ns = monotonic_ns();
  try {
    take(backup::read_manifest(store_), began_ns);
  } catch (const objects::StoreFailure&) {
    throw;
  } catch (const Failure&) {
    take({}, began_ns);  // what it has listed may be gone too
    throw;
  }
}

void Published::take(backup::Manifest manifest, std::uint64_t known_ns) {
  manifest.hold.reset();
  manifest.names.clear();
  auto next = std::make_shared<Publication>();
  next->positions = backup::positions_of(manifest);
  next->stored_bytes = backup::stored_bytes(manifest);
  next->manifest = std::move(manifest);
  std::shared_ptr<const Publication> old;  // the shards do not wait while it is freed
  const std::scoped_lock lock(mutex_);
  if (known_ns < times_.known_ns) return;
  times_.known_ns = known_ns;
  if (newest_ == nullptr || newest_->manifest.version != next->manifest.version)
    times_.changed_ns = known_ns;
  if (newest_ != nullptr && next->stored_bytes >= newest_->stored_bytes + backup::kBusyRunBytes)
    times_.grown_ns = known_ns;
  old = std::exchange(newest_, std::move(next));
}

}  // namespace sluice::tools::archive
