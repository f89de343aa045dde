// Who has acquired a log, as the log stores it (README.md, "Tenures").
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <string>

#include "wire/ids.h"
#include "wire/writers.h"

namespace sluice {

/// The session whose heartbeats keep a lease. The user is a part of it, so nobody else can send
/// them.
struct LeaseHolder {
  std::string user{};  // empty: nobody has logged in
  std::uint64_t session = 0;

  auto operator<=>(const LeaseHolder&) const = default;
};

/// A tenure is in force only while the log's writer has one of its openings. So each other epoch
/// of the writer ends it, and a record whose epoch is lost begins none.
struct TenureRecord {
  std::uint64_t last_token = 0;  // each later token is higher
  std::uint64_t token = 0;
  std::string owner{};
  LeaseHolder holder{};
  std::uint32_t lease_ms = 0;
  Sequence opening{};   // the first sequence of the epoch behind the record
  Sequence previous{};  // of a reopening: that of the epoch before it

  [[nodiscard]] bool names(Sequence writer) const {
    return writer != kNoWriter && (writer == opening || writer == previous);
  }
  bool operator==(const TenureRecord&) const = default;
};

/// More tokens than a backup, a copy or a survivor of a disaster can have missed.
inline constexpr std::uint64_t kLostTokensMax = std::uint64_t{1} << 32;
/// No request raises the tokens beyond it.
inline constexpr std::uint64_t kRaisedTokenMax = std::uint64_t{1} << 62;

/// A log that knows of no token may have lost all of them, or be the successor of a deleted log.
/// So its first one is the time in microseconds.
[[nodiscard]] constexpr std::uint64_t token_after(std::uint64_t last_token, std::uint64_t now_ns) {
  return last_token != 0 ? last_token + 1 : std::max<std::uint64_t>(now_ns / 1000, 1);
}

/// For a log that may have lost its end: nobody owns it, and no lost token is given again.
[[nodiscard]] inline TenureRecord tenure_after_loss(std::uint64_t last_token) {
  return {.last_token = last_token + kLostTokensMax};
}

}  // namespace sluice
