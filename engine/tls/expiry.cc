#include "engine/tls/expiry.h"

#include <algorithm>

namespace sluice::tls {
namespace {

constexpr std::uint64_t kDayS = 86'400;

std::uint64_t lifetime_s(const X509& certificate) {
  int days = 0, seconds = 0;
  const int known = ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(&certificate),
                                   X509_get0_notAfter(&certificate));
  if (known != 1 || days < 0 || seconds < 0) return 0;
  return static_cast<std::uint64_t>(days) * kDayS + static_cast<std::uint64_t>(seconds);
}

}  // namespace

std::uint64_t warning_time(std::span<const Owned<X509>> chain,
                           std::span<const Owned<X509>> authorities, std::uint64_t end_s) {
  std::uint64_t longest_s = 0;
  for (const auto certificates : {chain, authorities}) {
    for (const Owned<X509>& each : certificates) {
      if (end_of(*each) == end_s) longest_s = std::max(longest_s, lifetime_s(*each));
    }
  }
  return end_s - std::min({longest_s / 4, 14 * kDayS, end_s});
}

}  // namespace sluice::tls
