// The user of a listener's connection at one moment: its rights, and its lines in the audit log.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "wire/access.h"
#include "wire/acl.h"
#include "wire/ids.h"
#include "wire/result.h"

#pragma GCC visibility push(default)
namespace sluice {

/// It never changes, and any thread may use it. ListenerConnection::caller() has the newest one.
/// In an open cluster every caller has all rights. Without an audit log nothing is noted.
class Caller {
 public:
  /// A request, as the audit log names it.
  struct Act {
    std::string_view name{};    // "kafka_create_topic"
    std::string_view detail{};  // "orders, 3 partitions"
    std::optional<GroupId> group{};
  };

  virtual ~Caller() = default;

  /// Returns the name of the user, or "anonymous".
  [[nodiscard]] virtual std::string_view user() const = 0;
  /// Returns the other side of the connection: "10.0.0.1:4711".
  [[nodiscard]] virtual std::string_view address() const = 0;

  /// `rights` is a sum of Grant::kRead and the others. One of them is enough, and Grant::kAdmin
  /// includes all. These functions write no line.
  [[nodiscard]] virtual bool may(std::uint32_t rights, GroupId group) const = 0;
  [[nodiscard]] virtual bool may_on_some_group(std::uint32_t rights) const = 0;
  [[nodiscard]] virtual bool may_on_all_groups(std::uint32_t rights) const = 0;

  /// Notes that a request was refused for lack of a right. A flood of such lines is thinned out.
  virtual void note_refusal(const Act& act) const = 0;

  /// Call it before each administrative change. If it returns false, refuse the change as
  /// temporary: the audit log is full, or the user is at its rate of lines. Otherwise call
  /// end_change() once.
  [[nodiscard]] virtual bool begin_change(const Act& act) const = 0;
  /// `outcome`: kOk, a code for which is_refused() is true if nothing was changed, or kTimeout if
  /// that is not known.
  virtual void end_change(const Act& act, Errc outcome) const = 0;

  /// The same questions as may() and may_on_some_group(), for the user's rights by name. Rights on
  /// groups do not count here, even in an open cluster: ask both.
  [[nodiscard]] virtual bool may_on_name(std::uint32_t /*rights*/, NameKind,
                                         std::string_view /*name*/) const {
    return false;
  }
  [[nodiscard]] virtual bool may_on_some_name(std::uint32_t /*rights*/, NameKind) const {
    return false;
  }

  /// Returns the user's rights on etcd's keys, by ascending name.
  [[nodiscard]] virtual std::span<const NameGrant> key_grants() const { return {}; }

  /// These return the operations that the user's ACLs allow, with those that they imply: a sum of
  /// Acl::kRead and the others. Rights do not count here, even in an open cluster: ask both.
  [[nodiscard]] virtual std::uint32_t operations_on(AclResource, std::string_view /*name*/) const {
    return 0;
  }
  [[nodiscard]] virtual std::uint32_t operations_on_some(AclResource) const { return 0; }

  /// Returns the user's quotas, with the default ones. nullptr: it has none.
  [[nodiscard]] virtual const Quotas* quotas() const { return nullptr; }
  /// Counts `amount` against a quota, which all connections of the user to this node share. Returns
  /// how long the user is above it from `now_ns` on, or 0.
  ///
  /// Units     `amount`: bytes, nanoseconds or partitions. Times: as Io::now_ns().
  [[nodiscard]] virtual std::uint64_t spend(Quota, std::uint64_t /*amount*/,
                                            std::uint64_t /*now_ns*/) const {
    return 0;
  }
};

}  // namespace sluice
#pragma GCC visibility pop
