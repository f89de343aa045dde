// Session: the calls about groups, members and leaders.
#include <utility>

#include "engine/session/runner.h"
#include "engine/session/session.h"

namespace sluice::client {

using session::Core;
using session::Done;

Future<Outcome<GroupId>> Session::create_groups(std::uint32_t count) const {
  return create_placed_groups(count, /*replicas=*/0);
}

Future<Outcome<GroupId>> Session::create_placed_groups(std::uint32_t count,
                                                       std::uint32_t replicas) const {
  if (count == 0) {
    return state_->runner->refuse<GroupId>({Errc::kInvalidRequest, "count begins at 1"});
  }
  return state_->runner->call<GroupId>(0, [=](Core& core, Done<GroupId> done) {
    core.admin().create_groups(count, replicas, /*name=*/{}, std::move(done));
  });
}

Future<Outcome<GroupId>> Session::find_group(std::string name) const {
  return state_->runner->call<GroupId>(0, [of = std::move(name)](Core& core, Done<GroupId> done) {
    core.names().find(of, std::move(done));
  });
}

Future<Outcome<GroupId>> Session::open_group(std::string name, std::uint32_t replicas) const {
  return state_->runner->call<GroupId>(
      0, [of = std::move(name), replicas](Core& core, Done<GroupId> done) {
        core.names().open(of, replicas, std::move(done));
      });
}

Future<Outcome<GroupOptions>> Session::group_options(GroupId group) const {
  return state_->runner->call<GroupOptions>(0, [=](Core& core, Done<GroupOptions> done) {
    core.admin().options(group, std::move(done));
  });
}

Future<Outcome<GroupOptions>> Session::set_group_options(GroupId group,
                                                         const GroupOptionsChange& change) const {
  return state_->runner->call<GroupOptions>(0, [=](Core& core, Done<GroupOptions> done) {
    if (core.is_offsets_group(group))
      return done(std::unexpected(session::offsets_are_private(group)));
    core.admin().set_options(group, change, std::move(done));
  });
}

Future<Outcome<void>> Session::delete_group(GroupId group) const {
  if (group == GroupId(0) || group == state_->offsets_group) {
    const char* const why = group == GroupId(0) ? "the list of members" : "this session's offsets";
    return state_->runner->refuse<void>(
        {Errc::kInvalidRequest, session::name_of(group) + " cannot be deleted: it has " + why});
  }
  return state_->runner->call<void>(
      0, [=](Core& core, Done<void> done) { core.admin().delete_group(group, std::move(done)); });
}

Future<Outcome<std::vector<GroupState>>> Session::groups() const {
  using Groups = std::vector<GroupState>;
  return state_->runner->call<Groups>(
      0, [](Core& core, Done<Groups> done) { core.admin().groups(std::move(done)); });
}

Future<Outcome<std::vector<Member>>> Session::members() const {
  using Members = std::vector<Member>;
  return state_->runner->call<Members>(
      0, [](Core& core, Done<Members> done) { core.admin().members(std::move(done)); });
}

Future<Outcome<void>> Session::change_members(MembersOptions change) const {
  using enum MembersOptions::Change;
  if (change.change != kPromote && change.change != kRemove && change.change != kReplace &&
      change.change != kMove) {
    return state_->runner->refuse<void>(
        {Errc::kInvalidRequest, "a session can promote, remove, replace or move a node"});
  }
  return state_->runner->call<void>(0, [what = std::move(change)](Core& core, Done<void> done) {
    core.admin().change_members(what, std::move(done));
  });
}

Future<Outcome<NodeId>> Session::transfer_leader(GroupId group, NodeId to) const {
  return state_->runner->call<NodeId>(0, [=](Core& core, Done<NodeId> done) {
    core.admin().transfer_leader(group, to, std::move(done));
  });
}

}  // namespace sluice::client
