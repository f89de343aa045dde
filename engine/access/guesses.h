// Limits the wrong passwords for one name from one address. All ports that check a password use it.
// It reads no clock, and its functions are thread-safe.
//
// 1. Right passwords cost nothing, and no guess delays another name or another address. So a
//    guesser cannot lock a user out, unless it has the user's address.
// 2. A wrong password that is repeated counts once, if the port sees it. So clients with an old
//    password lock out nobody at their address.
// 3. Names without a user count alike, so a refusal shows no name.
// 4. The table has a fixed size, and forgets the pair that is nearest to its full allowance.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <random>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::access {

class Guesses {
 public:
  /// So many wrong passwords pass at once, and then one for each kPauseNs.
  static constexpr std::uint64_t kBurst = 20, kPauseNs = 1'000'000'000;
  static constexpr std::string_view kRefusal =
      "too many wrong passwords for this user from this address: try again later";

  /// False: refuse the login, and do not look at its password. `address` is HOST:PORT.
  [[nodiscard]] bool admits(std::string_view address, std::string_view user, std::uint64_t now_ns) {
    const std::lock_guard lock(mutex_);
    if (sets_.empty()) return true;
    const std::uint64_t key = key_of(address, user);
    const Slot& slot = slot_for(key);
    return slot.key != key || slot.paid_ns <= now_ns + (kBurst - 1) * kPauseNs;
  }

  /// `guess` is a text that determines the password. Empty: it is not known, as with SCRAM.
  void note_wrong(std::string_view address, std::string_view user, std::uint64_t now_ns,
                  std::string_view guess = {}) {
    // Logins that were under way together can exceed the burst.
    constexpr std::uint64_t kDebtNsMax = (kBurst + 60) * kPauseNs;
    const std::lock_guard lock(mutex_);
    if (sets_.empty()) {
      sets_.resize(kSets);
      std::random_device random;
      secret_ = std::to_string(random()) + std::to_string(random());
    }
    const std::uint64_t key = key_of(address, user);
    Slot& slot = slot_for(key);
    if (slot.key != key) slot = {.key = key};
    if (!guess.empty()) {
      const auto hash =
          static_cast<std::uint32_t>(std::hash<std::string>()(secret_ + std::string(guess))) | 1u;
      if (std::ranges::count(slot.repeated, hash) != 0) return;
      slot.repeated = {hash, slot.repeated[0]};
    }
    slot.paid_ns = std::min(std::max(slot.paid_ns, now_ns) + kPauseNs, now_ns + kDebtNsMax);
  }

 private:
  struct Slot {
    std::uint64_t key = 0;
    std::uint64_t paid_ns = 0;                // from then on the pair has its full allowance
    std::array<std::uint32_t, 2> repeated{};  // hashes of the last guesses that have counted
  };
  static constexpr std::size_t kSets = 16'384;  // 1.5 MiB

  [[nodiscard]] std::uint64_t key_of(std::string_view address, std::string_view user) const {
    std::string text = secret_;
    text.append(address.substr(0, address.rfind(':'))).append(1, ' ').append(user);
    return std::hash<std::string>()(text);
  }

  /// Returns the slot of the key, or the one that it would take.
  [[nodiscard]] Slot& slot_for(std::uint64_t key) {
    auto& set = sets_[key % kSets];
    const auto own = std::ranges::find(set, key, &Slot::key);
    return own != set.end() ? *own : *std::ranges::min_element(set, {}, &Slot::paid_ns);
  }

  std::mutex mutex_;
  std::string secret_;                     // so that nobody can choose the pairs that share a set
  std::vector<std::array<Slot, 4>> sets_;  // empty until the first wrong password
};

}  // namespace sluice::access
