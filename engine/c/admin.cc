// Groups, members and leaders of sluice.h.
#include "engine/c/session.h"

using namespace sluice;
using namespace sluice::c;

namespace {

using MemberChange = client::MembersOptions::Change;

void describe_groups(Event& event, const std::vector<client::GroupState>& groups) {
  for (const client::GroupState& each : groups) {
    event.group_list.push_back({each.group.value(), each.leader.value(), each.first_index.value(),
                                each.commit_index.next().value(), each.size_bytes});
  }
  event.groups = event.group_list.data();
  event.group_count = event.group_list.size();
}

void describe_members(Event& event, std::vector<client::Member> members) {
  static_assert(client::Member::State{SLUICE_REMOVED} == client::Member::State::kRemoved);
  const auto kept = std::make_shared<const std::vector<client::Member>>(std::move(members));
  for (const client::Member& each : *kept) {
    event.member_list.push_back(
        {each.node.value(), static_cast<uint32_t>(each.state), each.address.c_str()});
  }
  event.memory = kept;
  event.members = event.member_list.data();
  event.member_count = event.member_list.size();
}

void describe_number(Event& event, GroupId group) { set_only_index(event, group.value()); }

void describe_options(Event& event, const GroupOptions& options) {
  const auto kept = std::make_shared<const sluice_group_options>(sluice_group_options{
      sizeof(sluice_group_options), options.writer_only, options.consumer_bytes_max});
  event.memory = kept;
  event.group_options = kept.get();
}

int change_member(sluice_session* session, uint64_t tag, MemberChange change, uint32_t node,
                  uint32_t by = 0, const char* address = "") {
  return ask_session(session, tag, [&](const client::Session& owner) {
    return owner.change_members(
        {.change = change, .node = NodeId(node), .by = NodeId(by), .address = &given(address)});
  });
}

}  // namespace

int sluice_groups_create(sluice_session* session, uint64_t tag, uint32_t count) {
  return sluice_groups_create_placed(session, tag, count, /*replicas=*/0);
}

int sluice_groups_create_placed(sluice_session* session, uint64_t tag, uint32_t count,
                                uint32_t replicas) {
  return ask_session(
      session, tag,
      [=](const client::Session& owner) { return owner.create_placed_groups(count, replicas); },
      &describe_number);
}

int sluice_group_find(sluice_session* session, uint64_t tag, const char* name) {
  return ask_session(
      session, tag, [=](const client::Session& owner) { return owner.find_group(&given(name)); },
      &describe_number);
}

int sluice_group_open(sluice_session* session, uint64_t tag, const char* name, uint32_t replicas) {
  return ask_session(
      session, tag,
      [=](const client::Session& owner) { return owner.open_group(&given(name), replicas); },
      &describe_number);
}

int sluice_group_options_get(sluice_session* session, uint64_t tag, uint32_t group) {
  return ask_session(
      session, tag,
      [=](const client::Session& owner) { return owner.group_options(GroupId(group)); },
      &describe_options);
}

int sluice_group_options_set(sluice_session* session, uint64_t tag, uint32_t group,
                             const sluice_group_options* options, uint32_t fields) {
  const auto begin = [=](const client::Session& owner) {
    const sluice_group_options from = versioned(options);
    require(fields < 2 * SLUICE_SET_CONSUMER_BYTES_MAX,
            "this version of libsluice does not know an option");
    client::GroupOptionsChange change;
    if (fields & SLUICE_SET_WRITER_ONLY) change.writer_only = from.writer_only != 0;
    if (fields & SLUICE_SET_CONSUMER_BYTES_MAX) change.consumer_bytes_max = from.consumer_bytes_max;
    return owner.set_group_options(GroupId(group), change);
  };
  return ask_session(session, tag, begin, &describe_options);
}

int sluice_group_delete(sluice_session* session, uint64_t tag, uint32_t group) {
  return ask_session(session, tag, [=](const client::Session& owner) {
    return owner.delete_group(GroupId(group));
  });
}

int sluice_groups(sluice_session* session, uint64_t tag) {
  return ask_session(
      session, tag, [](const client::Session& owner) { return owner.groups(); }, &describe_groups);
}

int sluice_members(sluice_session* session, uint64_t tag) {
  return ask_session(
      session, tag, [](const client::Session& owner) { return owner.members(); },
      &describe_members);
}

int sluice_member_promote(sluice_session* session, uint64_t tag, uint32_t node) {
  return change_member(session, tag, MemberChange::kPromote, node);
}

int sluice_member_remove(sluice_session* session, uint64_t tag, uint32_t node) {
  return change_member(session, tag, MemberChange::kRemove, node);
}

int sluice_member_replace(sluice_session* session, uint64_t tag, uint32_t node, uint32_t by) {
  return change_member(session, tag, MemberChange::kReplace, node, by);
}

int sluice_member_move(sluice_session* session, uint64_t tag, uint32_t node, const char* address) {
  return change_member(session, tag, MemberChange::kMove, node, 0, address);
}

int sluice_leader_transfer(sluice_session* session, uint64_t tag, uint32_t group, uint32_t to) {
  return ask_session(
      session, tag,
      [=](const client::Session& owner) {
        return owner.transfer_leader(GroupId(group), NodeId(to));
      },
      [](Event& event, NodeId leader) { set_only_index(event, leader.value()); });
}
