// What a client asks about names, and the keeper's answer.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "wire/group_names.h"
#include "wire/ids.h"
#include "wire/result.h"

namespace sluice::names {

/// A client takes a second of silence for a dead node. So it hears earlier that it has to ask
/// again.
inline constexpr std::uint64_t kAnswerMsMax = 600;
inline constexpr std::uint32_t kListedMax = 2048;  // in one answer

/// It allows a creation while fewer names have the prefix.
struct Quota {
  std::string prefix;
  std::uint32_t count_max = 0;
};

struct Request {
  enum class Kind : std::uint8_t { kFind, kOpen, kSetName, kForget, kList };
  Kind kind{};
  std::string name{};  // kList: a prefix. kSetName: empty removes the name
  /// kSetName. kFind: the client has seen this group without the name, or 0.
  GroupId group{};

  // kOpen:
  std::uint32_t replicas = 0;
  std::uint64_t token = 0;
  std::vector<Quota> quotas{};  // one must allow it; empty: no limit

  // kList:
  std::string after{};
  std::uint32_t count_max = kListedMax;

  /// kFind and kList leave the other names out. Empty: the user sees all.
  std::function<bool(std::string_view, GroupId)> is_visible{};
};

struct Answer {
  Errc code = Errc::kOk;
  std::string message{};
  GroupNames names{};  // kOpen: the one of the request
  bool has_more = false;
};

}  // namespace sluice::names
