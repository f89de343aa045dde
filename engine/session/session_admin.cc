// Session: the calls about groups, members and leaders.
#include <utility>

#include "engine/admin/groups.h"
#include "engine/admin/members.h"
#include "engine/session/runner.h"
#include "engine/session/session.h"

namespace sluice::client {

using io::Task;
using session::Core;

Future<Outcome<GroupId>> Session::create_groups(std::uint32_t count) const {
  return create_placed_groups(count, /*replicas=*/0);
}

Future<Outcome<GroupId>> Session::create_placed_groups(std::uint32_t count,
                                                       std::uint32_t replicas) const {
  if (count == 0) {
    return state_->runner->refuse<GroupId>({Errc::kInvalidRequest, "count begins at 1"});
  }
  return state_->runner->call<GroupId>([=](Core& core) {
    return admin::create_groups(core.cluster(), {.count = count, .replicas = replicas});
  });
}

Future<Outcome<GroupId>> Session::find_group(std::string name) const {
  return state_->runner->call<GroupId>(
      [=](Core& core) { return admin::find_group(core.cluster(), name); });
}

Future<Outcome<GroupId>> Session::open_group(std::string name, std::uint32_t replicas) const {
  return state_->runner->call<GroupId>(
      [=](Core& core) { return admin::open_group(core.cluster(), name, replicas); });
}

Future<Outcome<std::vector<NamedGroup>>> Session::logs(std::string prefix, std::string after,
                                                       std::uint32_t count_max) const {
  return state_->runner->call<std::vector<NamedGroup>>(
      [=](Core& core) { return admin::list_names(core.cluster(), prefix, after, count_max); });
}

Future<Outcome<void>> Session::delete_group(std::string name) const {
  return state_->runner->call<void>(
      [=](Core& core) { return admin::delete_named(core.cluster(), name); });
}

Future<Outcome<GroupOptions>> Session::group_options(GroupId group) const {
  return state_->runner->call<GroupOptions>(
      [=](Core& core) { return admin::options_of(core.cluster(), group); });
}

Future<Outcome<GroupOptions>> Session::set_group_options(GroupId group,
                                                         const GroupOptionsChange& change) const {
  return state_->runner->call<GroupOptions>([=](Core& core) -> Task<Outcome<GroupOptions>> {
    if (core.is_offsets_group(group))
      co_return std::unexpected(session::offsets_are_private(group));
    co_return co_await admin::set_options(core.cluster(), group, change);
  });
}

Future<Outcome<void>> Session::delete_group(GroupId group) const {
  if (group == GroupId(0) || group == state_->offsets_group) {
    const char* const why = group == GroupId(0) ? "the list of members" : "this session's offsets";
    return state_->runner->refuse<void>(
        {Errc::kInvalidRequest, session::name_of(group) + " cannot be deleted: it has " + why});
  }
  return state_->runner->call<void>([=](Core& core) -> Task<Outcome<void>> {
    if (core.is_offsets_group(group))
      co_return std::unexpected(session::offsets_are_private(group));
    co_return co_await admin::delete_group(core.cluster(), group);
  });
}

Future<Outcome<std::vector<GroupState>>> Session::groups() const {
  return state_->runner->call<std::vector<GroupState>>(
      [](Core& core) { return admin::list_groups(core.cluster()); });
}

Future<Outcome<std::vector<Member>>> Session::members() const {
  using Members = std::vector<Member>;
  return state_->runner->call<Members>([](Core& core) -> Task<Outcome<Members>> {
    admin::Members catalogue = co_await admin::ask_members(core.cluster());
    if (!catalogue) co_return std::unexpected(catalogue.error());
    co_return std::move(catalogue->members);
  });
}

Future<Outcome<void>> Session::change_members(MembersOptions change) const {
  using enum MembersOptions::Change;
  if (change.change != kPromote && change.change != kRemove && change.change != kReplace &&
      change.change != kMove) {
    return state_->runner->refuse<void>(
        {Errc::kInvalidRequest, "a session can promote, remove, replace or move a node"});
  }
  return state_->runner->call<void>(
      [=](Core& core) { return admin::change_members(core.cluster(), change); });
}

Future<Outcome<void>> Session::remove_member(NodeId node, std::uint32_t voters) const {
  const MembersOptions removal{.change = MembersOptions::Change::kRemove, .node = node};
  return state_->runner->call<void>(
      [=](Core& core) { return admin::change_members(core.cluster(), removal, voters); });
}

Future<Outcome<NodeId>> Session::transfer_leader(GroupId group, NodeId to) const {
  return state_->runner->call<NodeId>([=](Core& core) {
    return admin::transfer_leader(core.cluster(), {.group = group, .to = to});
  });
}

}  // namespace sluice::client
