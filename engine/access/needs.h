// The table of rights: what each request of a client needs. A request without a row is refused.
// Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/access/rights.h"
#include "wire/frame.h"

namespace sluice::access {

enum class Act : std::uint8_t {
  kAppend,
  kRead,
  kLogEnd,
  kOwn,
  kTrim,
  kRetention,
  kSetOwner,
  kDelete,
  kTransfer,
  kGroupStatus,
  kNodeStatus,
  kListMembers,
  kChangeCluster,
  kListUsers,
  kChangeAccess,
  kCreateLog,
  kBindName,
  kSetStandby,
};

struct Need {
  enum class On : std::uint8_t { kNothing, kItsGroup, kItsName, kAllGroups };
  Act act;
  std::string_view name;  // in the audit log
  std::uint32_t rights;   // one of them
  On on;
  bool is_audited;  // also when it is allowed
};

// clang-format off
inline constexpr std::array kNeeds = {
  Need{Act::kAppend,        "append",         Grant::kAppend,                Need::On::kItsGroup,  false},
  Need{Act::kRead,          "read",           Grant::kRead,                  Need::On::kItsGroup,  false},
  Need{Act::kLogEnd,        "log_end",        Grant::kRead | Grant::kAppend, Need::On::kItsGroup,  false},
  Need{Act::kOwn,           "own",            Grant::kAppend,                Need::On::kItsGroup,  false},
  Need{Act::kTrim,          "trim",           Grant::kTrim,                  Need::On::kItsGroup,  true},
  Need{Act::kRetention,     "retention",      Grant::kTrim,                  Need::On::kItsGroup,  true},
  Need{Act::kSetOwner,      "set_owner",      Grant::kTrim,                  Need::On::kItsGroup,  true},
  Need{Act::kDelete,        "delete",         Grant::kCreate,                Need::On::kItsGroup,  true},
  Need{Act::kTransfer,      "transfer",       Grant::kAdmin,                 Need::On::kItsGroup,  true},
  Need{Act::kGroupStatus,   "group_status",   Grant::kAnyRight,              Need::On::kItsGroup,  false},
  Need{Act::kNodeStatus,    "node_status",    Grant::kStatus,                Need::On::kAllGroups, false},
  Need{Act::kListMembers,   "list_members",   0,                             Need::On::kNothing,   false},
  Need{Act::kChangeCluster, "change_cluster", Grant::kAdmin,                 Need::On::kAllGroups, true},
  Need{Act::kListUsers,     "list_users",     Grant::kAdmin,                 Need::On::kAllGroups, false},
  Need{Act::kChangeAccess,  "change_access",  Grant::kAdmin,                 Need::On::kAllGroups, true},
  Need{Act::kCreateLog,     "create_log",     Grant::kCreate,                Need::On::kItsName,   true},
  Need{Act::kBindName,      "bind_name",      Grant::kAdmin,                 Need::On::kAllGroups, false},
  Need{Act::kSetStandby,    "set_standby",    Grant::kTrim,                  Need::On::kItsName,   true},
};
// clang-format on

[[nodiscard]] constexpr const Need& need_of(Act act) {
  return kNeeds[static_cast<std::size_t>(act)];
}

struct Request {
  Act act{};
  std::uint64_t id = 0;
  /// Nothing with kAppend and kGroupStatus: the frame is for many groups, and its handler asks for
  /// each.
  std::optional<GroupId> group{};
  std::string detail{};  // for the audit log
  std::string name{};    // kCreateLog. kSetStandby: the prefix
};

/// Nothing: the frame is malformed, or its kind has no row.
[[nodiscard]] std::optional<Request> request_in(const FrameView& frame);

/// Without a group: true if some group allows it.
[[nodiscard]] bool allows(const Rights& rights, Act act, std::optional<GroupId> group = {});
[[nodiscard]] bool allows(const Rights& rights, const Request& request);

/// The frame that answers a request of this kind with `code`. Empty: its answer has no code.
[[nodiscard]] std::vector<std::byte> refusal_of(FrameKind kind, std::uint64_t request_id,
                                                Errc code);

}  // namespace sluice::access
