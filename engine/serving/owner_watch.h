// Finds the followed logs whose owner's lease runs out on this node, or is renewed after that. No
// entry of a log says so.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "engine/serving/leases.h"
#include "wire/ids.h"
#include "wire/tenure.h"

namespace sluice::serving {

class OwnerWatch {
 public:
  /// `leases` outlives this object.
  explicit OwnerWatch(Leases& leases) : leases_(leases) {}

  /// The log has this tenure now, or none. Returns true if its lease has run out.
  [[nodiscard]] bool watch(GroupId log, const TenureRecord* tenure, std::uint64_t now_ns);
  void forget(GroupId log);
  void clear() {
    logs_.clear();
    holders_.clear();
  }
  /// Returns the logs for which watch() has another result now.
  [[nodiscard]] std::vector<GroupId> take_changes(std::uint64_t now_ns);

 private:
  struct Lease {
    std::size_t logs = 0;
    std::uint64_t look_ns = 0;
    bool has_lapsed = false;
    bool has_changed = false;
  };
  using Holders = std::map<std::pair<LeaseHolder, std::uint32_t>, Lease>;

  void look_at(Holders::value_type& holder, std::uint64_t now_ns);

  Leases& leases_;
  Holders holders_;
  std::map<GroupId, Holders::iterator> logs_;
};

}  // namespace sluice::serving
