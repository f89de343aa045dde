#include "tools/listeners/kafka/state/transactional_ids.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <stdexcept>

namespace sluice::kafka {

const TransactionalId* TransactionalIds::find(std::string_view id) const {
  const auto* const entry = ids_.lower_bound(id);
  return entry != nullptr && entry->first == id ? &entry->second : nullptr;
}

const TransactionalId& TransactionalIds::at(std::string_view id) const {
  const TransactionalId* const found = find(id);
  if (found == nullptr) throw std::out_of_range("Kafka's state lacks a transactional id");
  return *found;
}

std::uint16_t TransactionalIds::user_named(std::string_view name) {
  const auto position = std::ranges::find(users_, name, &User::name) - users_.begin();
  // Further users share the part of the one without a name.
  if (position > std::numeric_limits<std::uint16_t>::max()) return 0;
  if (position == std::ssize(users_)) users_.push_back({std::string(name)});
  return static_cast<std::uint16_t>(position);
}

void TransactionalIds::count(std::string_view id, const TransactionalId& value, std::int64_t sign) {
  const std::int64_t bytes = sign * (kIdBytes + std::ssize(id));
  users_.at(value.user).usage.id_bytes += bytes;
  total_.id_bytes += bytes;
}

void TransactionalIds::put(std::string_view id, const TransactionalId& value) {
  count(id, value, 1);
  const TransactionalId* const old = find(id);
  if (old == nullptr) return ids_.insert({std::string(id), value});
  count(id, *old, -1);
  ids_.change(id, [&](TransactionalIdRules::Entry& entry) { entry.second = value; });
}

void TransactionalIds::charge(std::string_view id, std::int64_t bytes) {
  users_.at(at(id).user).usage.running_bytes += bytes;
  total_.running_bytes += bytes;
}

void TransactionalIds::expire(std::int64_t before_ms,
                              const std::function<bool(const std::string&)>& stays) {
  ids_.erase_below(before_ms, [&](const TransactionalIdRules::Entry& entry) {
    if (stays(entry.first)) return false;
    count(entry.first, entry.second, -1);
    return true;
  });
}

}  // namespace sluice::kafka
