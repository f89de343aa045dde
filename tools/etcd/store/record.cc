#include "tools/etcd/store/record.h"

#include <new>
#include <type_traits>

namespace sluice::etcd {

static_assert(std::is_trivially_destructible_v<Record> && sizeof(Record) == 56);

void Record::Free::operator()(const Record* record) const {
  ::operator delete(const_cast<Record*>(record));
}

Record::Owner Record::allocate(std::uint32_t key_bytes, std::uint32_t value_bytes) {
  void* const memory = ::operator new(sizeof(Record) + key_bytes + value_bytes);
  return Owner(new (memory) Record{.key_bytes = key_bytes, .value_bytes = value_bytes});
}

Record::Owner Record::make(std::string_view key, std::string_view value) {
  Owner record =
      allocate(static_cast<std::uint32_t>(key.size()), static_cast<std::uint32_t>(value.size()));
  key.copy(record->data(), key.size());
  value.copy(record->data() + key.size(), value.size());
  return record;
}

}  // namespace sluice::etcd
