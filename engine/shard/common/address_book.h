// Where members are said to listen, beside the addresses of the catalogue (../ADMISSION.md, "Nodes
// that have moved"). Any thread may call the functions.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "wire/ids.h"

namespace sluice::shard {

using AddressMap = std::map<NodeId, std::string>;

class AddressBook {
 public:
  /// The node's own word, which replaces all that was known. Empty: it names no address.
  void note_told(const catalogue::Catalogue& members, NodeId node, std::string_view address);
  /// The word of a third node.
  void note_heard(const catalogue::Catalogue& members, NodeId node, std::string_view address);

  /// Returns the addresses at which the node may be.
  [[nodiscard]] std::vector<std::string> of(NodeId node) const;
  /// Only these are passed on, so that an old address cannot circulate.
  [[nodiscard]] AddressMap told() const;
  /// Rises with each change.
  [[nodiscard]] std::uint64_t revision() const { return revision_.load(std::memory_order_relaxed); }

 private:
  void put(const catalogue::Catalogue& members, AddressMap& map, NodeId node,
           std::string_view address);

  mutable std::mutex mutex_;
  AddressMap told_, heard_;
  std::atomic<std::uint64_t> revision_{0};
};

}  // namespace sluice::shard
