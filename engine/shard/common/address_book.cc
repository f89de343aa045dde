#include "engine/shard/common/address_book.h"

#include <utility>

#include "engine/config.h"
#include "wire/address.h"

namespace sluice::shard {

void AddressBook::note_told(const catalogue::Catalogue& members, NodeId node,
                            std::string_view address) {
  const std::lock_guard lock(mutex_);
  put(members, told_, node, address);
  put(members, heard_, node, {});
}

void AddressBook::note_heard(const catalogue::Catalogue& members, NodeId node,
                             std::string_view address) {
  const catalogue::Member* const member = members.find(node);
  if (member == nullptr || member->address == address) return;
  const std::lock_guard lock(mutex_);
  put(members, heard_, node, address);
}

void AddressBook::put(const catalogue::Catalogue& members, AddressMap& map, NodeId node,
                      std::string_view address) {
  std::erase_if(map, [&](const auto& each) { return members.find(each.first) == nullptr; });
  if (members.find(node) == nullptr) return;
  const bool is_usable = address.size() <= PeerAddress::kBytesMax && is_address(address);
  if (is_usable ? std::exchange(map[node], address) != address : map.erase(node) != 0) ++revision_;
}

std::vector<std::string> AddressBook::of(NodeId node) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> addresses;
  for (const AddressMap* map : {&told_, &heard_}) {
    const auto found = map->find(node);
    if (found != map->end() && (addresses.empty() || addresses.front() != found->second))
      addresses.push_back(found->second);
  }
  return addresses;
}

AddressMap AddressBook::told() const {
  const std::lock_guard lock(mutex_);
  return told_;
}

}  // namespace sluice::shard
