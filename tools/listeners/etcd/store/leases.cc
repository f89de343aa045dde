#include "tools/listeners/etcd/store/leases.h"

#include <algorithm>

#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd {

/// Snapshots list the leases by bucket, so this calculation is part of their digest.
std::size_t Leases::bucket_of(LeaseId id) {
  static_assert(kBuckets == 256);
  return static_cast<std::uint64_t>(id) * 0x9E3779B97F4A7C15 >> 56;
}

Leases::Bucket& Leases::writable(LeaseId id) {
  const std::size_t number = bucket_of(id);
  std::shared_ptr<Bucket>& bucket = buckets_[number];
  if (bucket == nullptr) {
    bucket = std::make_shared<Bucket>();
  } else if (is_frozen_[number]) {
    bucket = std::make_shared<Bucket>(*bucket);
  }
  is_frozen_[number] = false;
  return *bucket;
}

const Lease* Leases::find(LeaseId id) const {
  const Bucket* const bucket = buckets_[bucket_of(id)].get();
  if (bucket == nullptr) return nullptr;
  const auto found = bucket->find(id);
  return found != bucket->end() ? &found->second : nullptr;
}

std::vector<Lease> Leases::list(const Frozen& frozen) {
  std::vector<Lease> all;
  for (const auto& bucket : frozen) {
    for (const auto& [id, lease] : *bucket) all.push_back(lease);
  }
  std::ranges::sort(all, {}, &Lease::id);
  return all;
}

std::vector<const Record*> Leases::keys_of(LeaseId id) const {
  std::vector<const Record*> records;
  for (auto at = keys_.lower_bound({id, {}}); at != keys_.end() && at->first.first == id; ++at)
    records.push_back(at->second);
  return records;
}

void Leases::put(const Lease& lease) {
  size_ += writable(lease.id).insert_or_assign(lease.id, lease).second;
}

void Leases::erase(LeaseId id) { size_ -= writable(id).erase(id); }

void Leases::attach(const Record& record) {
  if (record.lease != 0) keys_.emplace(std::pair(record.lease, record.key()), &record);
}

void Leases::detach(const Record& record) {
  if (record.lease != 0) keys_.erase({record.lease, record.key()});
}

Leases::Frozen Leases::freeze() const {
  is_frozen_.set();
  return share();
}

Leases::Frozen Leases::share() const {
  Frozen frozen;
  for (const auto& bucket : buckets_) {
    if (bucket != nullptr) frozen.push_back(bucket);
  }
  return frozen;
}

void append_lease_list(std::string& out, const Leases::Frozen& leases) {
  for (const Lease& lease : Leases::list(leases)) {
    const std::size_t offset = out.size();
    append_number(out, 1, lease.id);
    wrap_as_field(out, offset, 2);
  }
}

}  // namespace sluice::etcd
