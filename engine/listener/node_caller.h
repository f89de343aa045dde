// The class behind Caller.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "engine/access/node_access.h"
#include "engine/access/rights.h"
#include "engine/listener/caller.h"
#include "wire/access_keys.h"

namespace sluice::listener {

class NodeCaller final : public Caller {
 public:
  NodeCaller(std::shared_ptr<access::NodeAccess> node, access::Rights rights, std::string address,
             std::shared_ptr<access::QuotaMeters> meters = nullptr)
      : node_(std::move(node)),
        rights_(std::move(rights)),
        address_(std::move(address)),
        meters_(std::move(meters)) {}

  std::string_view user() const override { return rights_.user; }
  std::string_view address() const override { return address_; }
  bool may(std::uint32_t rights, GroupId group) const override { return rights_.on(group, rights); }
  bool may_on_some_group(std::uint32_t rights) const override { return rights_.on_some(rights); }
  bool may_on_all_groups(std::uint32_t rights) const override { return rights_.on_all(rights); }
  bool may_on_name(std::uint32_t rights, NameKind kind, std::string_view name) const override {
    return rights_.on_name(kind, name, rights);
  }
  bool may_on_some_name(std::uint32_t rights, NameKind kind) const override {
    return rights_.on_some_name(kind, rights);
  }
  std::span<const NameGrant> key_grants() const override { return key_grants_; }
  std::uint32_t operations_on(AclResource resource, std::string_view name) const override {
    return rights_.operations_on(resource, name);
  }
  std::uint32_t operations_on_some(AclResource resource) const override {
    return rights_.operations_on_some(resource);
  }
  const Quotas* quotas() const override { return meters_ ? &meters_->quotas() : nullptr; }
  std::uint64_t spend(Quota quota, std::uint64_t amount, std::uint64_t now_ns) const override {
    return meters_ ? meters_->spend(quota, amount, now_ns) : 0;
  }

  void note_refusal(const Act& act) const override {
    constexpr std::size_t kDetailBytesMax = 300;  // a client does not choose how long its lines are
    if (node_->audit() == nullptr) return;
    auto line = line_of(Source::kRefusal, act, code_name(Errc::kForbidden));
    line.detail = line.detail.substr(0, kDetailBytesMax);
    node_->audit()->add(line);
  }

  bool begin_change(const Act& act) const override {
    access::AuditLog* const audit = node_->audit();
    if (audit == nullptr) return true;
    if (!audit->has_room(rights_.on_all(Grant::kAdmin)) || !audit->admits_change(rights_.user)) {
      return false;
    }
    audit->reserve(line_of(Source::kAdmin, act, kUnknown));
    return true;
  }

  void end_change(const Act& act, Errc outcome) const override {
    if (node_->audit() == nullptr) return;
    node_->audit()->add(line_of(is_refused(outcome) ? Source::kFailure : Source::kAdmin, act,
                                is_unknown(outcome) ? kUnknown : code_name(outcome)));
  }

 private:
  using Source = access::AuditLog::Source;
  static constexpr std::string_view kUnknown = "unknown";

  [[nodiscard]] access::AuditLog::Line line_of(Source source, const Act& act,
                                               std::string_view outcome) const {
    return {source, act.name, rights_.user, address_, outcome, act.detail, act.group};
  }

  const std::shared_ptr<access::NodeAccess> node_;
  const access::Rights rights_;
  const std::string address_;
  const std::shared_ptr<access::QuotaMeters> meters_;  // nullptr: no quotas
  const std::span<const NameGrant> key_grants_ =
      std::ranges::equal_range(rights_.name_grants, access::kKeyKind, {}, &NameGrant::kind);
};

}  // namespace sluice::listener
