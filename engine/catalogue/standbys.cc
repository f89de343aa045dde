#include "engine/catalogue/standbys.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace sluice::catalogue {

std::expected<Changed, std::string> set_standby(Catalogue now, const Change& change) {
  const Standby& wanted = change.standby;
  if (const char* const problem = standby_problem(wanted)) return std::unexpected(problem);
  const auto key = [](const Standby& standby) { return std::tie(standby.prefix, standby.name); };
  std::vector<Standby>& all = now.standbys;
  const bool is_new =
      std::erase_if(all, [&](const Standby& each) { return key(each) == key(wanted); }) == 0;
  if (wanted.keep_bytes == 0) return Changed{std::move(now), kNoNode};
  all.insert(std::ranges::lower_bound(all, key(wanted), {}, key), wanted);
  constexpr std::size_t kSmallBytesMax = 256;
  const std::size_t size_bytes = encode_standbys(all).size();
  if (is_new && size_bytes > kStandbysBytesMax) {
    return std::unexpected(
        "the cluster has " + std::to_string(all.size() - 1) +
        " standbys, which fill their 8 KiB: 'sluice standby forget' removes one");
  }
  if (is_new && size_bytes > kSmallBytesMax && !change.may_be_large)
    return std::unexpected("more standbys need --batch-bytes-max of at least 64KiB on all nodes");
  return Changed{std::move(now), kNoNode};
}

}  // namespace sluice::catalogue
