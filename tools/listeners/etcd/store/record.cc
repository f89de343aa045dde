#include "tools/listeners/etcd/store/record.h"

#include <new>
#include <type_traits>

namespace sluice::etcd {

static_assert(std::is_trivially_destructible_v<Record> && sizeof(Record) == 56);

void Record::Free::operator()(const Record* record) const {
  ::operator delete(const_cast<Record*>(record));
}

Record::Owner Record::allocate(std::uint32_t key_bytes, std::uint32_t value_bytes) {
  constexpr std::size_t kLineBytes = 64, kPrefetchedBytesMax = 1024;
  const std::size_t size_bytes = sizeof(Record) + key_bytes + value_bytes;
  void* const memory = ::operator new(size_bytes);
  // A growing heap puts records of one size behind each other, into memory that no cache has.
  const std::uintptr_t ahead = reinterpret_cast<std::uintptr_t>(memory) + 2 * size_bytes;
  for (std::size_t at = 0; at < size_bytes && size_bytes <= kPrefetchedBytesMax; at += kLineBytes)
    __builtin_prefetch(reinterpret_cast<const void*>(ahead + at), /*for a write*/ 1);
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
