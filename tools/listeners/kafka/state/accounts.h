// Shares a limit of memory between accounts, such as users.
//
// The fill of an account is its bytes divided by the free bytes. If each account stops at the fill
// 1, the first takes at most half of the limit, the next a quarter, and small ones always find
// room.
#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace sluice::kafka {

/// What one object counts against an account.
struct Charge {
  std::string account{};
  std::size_t size_bytes = 0;
};

class Accounts {
 public:
  explicit Accounts(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Replaces a charge. Replace it with an empty one before its object goes.
  void replace(Charge& charge, Charge next) {
    if (charge.size_bytes == next.size_bytes && charge.account == next.account) return;
    set(charge.account, bytes_of(charge.account) - charge.size_bytes);
    set(next.account, bytes_of(next.account) + next.size_bytes);
    total_bytes_ = total_bytes_ - charge.size_bytes + next.size_bytes;
    charge = std::move(next);
  }

  [[nodiscard]] std::size_t total_bytes() const { return total_bytes_; }
  [[nodiscard]] std::size_t free_bytes() const {
    return total_bytes_ < bytes_max_ ? bytes_max_ - total_bytes_ : 0;
  }
  [[nodiscard]] std::size_t bytes_of(std::string_view account) const {
    const auto found = bytes_.find(account);
    return found == bytes_.end() ? 0 : found->second;
  }
  [[nodiscard]] double fill_of(std::string_view account) const {
    if (free_bytes() == 0) return std::numeric_limits<double>::infinity();
    return static_cast<double>(bytes_of(account)) / static_cast<double>(free_bytes());
  }
  /// Returns the account with the most bytes. The name is valid until the next change.
  [[nodiscard]] std::string_view largest() const {
    return by_size_.empty() ? std::string_view() : by_size_.rbegin()->second;
  }

 private:
  void set(const std::string& account, std::size_t size_bytes) {
    by_size_.erase({bytes_of(account), account});
    bytes_.erase(account);
    if (size_bytes == 0) return;
    by_size_.emplace(size_bytes, account);
    bytes_.emplace(account, size_bytes);
  }

  std::size_t bytes_max_, total_bytes_ = 0;
  std::map<std::string, std::size_t, std::less<>> bytes_;
  std::set<std::pair<std::size_t, std::string>> by_size_;
};

}  // namespace sluice::kafka
