#include "engine/io/dialer.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "engine/io/system_io.h"

namespace sluice::io {

Dialer::Id Dialer::begin(const Endpoint& endpoint) {
  if (free_.empty()) {
    free_.push_back(dials_.size());
    dials_.emplace_back();
  }
  const Id id = free_.back();
  free_.pop_back();
  Dial& dial = dials_[id];
  dial.is_given_up = false;
  dial.addresses.assign(endpoint.others.rbegin(), endpoint.others.rend());
  dial.addresses.push_back(endpoint);
  dial.addresses.back().others.clear();
  std::ranges::stable_partition(dial.addresses, [this](const Endpoint& one) {
    return std::ranges::any_of(silent_, [&](const auto& other) { return is_same(one, other); });
  });
  open_socket(dial);
  return id;
}

/// Skips the addresses of families that this machine has no sockets for.
void Dialer::open_socket(Dial& dial) {
  for (;;) {
    dial.socket = make_socket(dial.addresses.back());
    if (dial.socket != -EAFNOSUPPORT || dial.addresses.size() == 1) return;
    dial.addresses.pop_back();
  }
}

bool Dialer::tries_next(Id id, std::int32_t result) {
  Dial& dial = dials_[id];
  if (result == -ECANCELED || result == -ETIMEDOUT) {
    // A caller that gives up and tries again gets another address first.
    constexpr std::size_t kSilentMax = 64;
    if (silent_.size() == kSilentMax) silent_.erase(silent_.begin());
    silent_.push_back(address(id));
  } else {
    std::erase_if(silent_, [&](const auto& other) { return is_same(address(id), other); });
  }
  if (result >= 0 || dial.is_given_up || dial.addresses.size() == 1) return false;
  ::close(dial.socket);
  dial.addresses.pop_back();
  open_socket(dial);
  return dial.socket >= 0;
}

std::int32_t Dialer::end(Id id, std::int32_t result) {
  free_.push_back(id);
  if (result >= 0) return socket(id);
  if (socket(id) >= 0) ::close(socket(id));
  return result;
}

}  // namespace sluice::io
