#include "engine/access/needs.h"

#include <algorithm>
#include <span>
#include <utility>

#include "engine/access/changes.h"
#include "engine/config.h"
#include "wire/access_generated.h"
#include "wire/control.h"
#include "wire/follow.h"
#include "wire/group_names.h"
#include "wire/read_many.h"
#include "wire/recovery_step.h"
#include "wire/settings_format.h"
#include "wire/standby.h"
#include "wire/version_3.h"

namespace sluice::access {
namespace {

static_assert(std::ranges::all_of(kNeeds, [](const Need& need) {
  return need_of(need.act).act == need.act;
}));

Request request_of(const wire::ClientRead& read) {
  return {Act::kRead, read.request_id(), GroupId(read.group())};
}

Request request_of(const wire::ClientFetch& fetch) {
  return {Act::kRead, fetch.request_id(), GroupId(fetch.group())};
}

Request request_of(const wire::ClientEnd& end) {
  if (end.tenure() == nullptr) return {Act::kLogEnd, end.request_id(), GroupId(end.group())};
  if (end.tenure()->change() == wire::TenureChange::Alive) return {Act::kOwn, end.request_id()};
  return {Act::kOwn, end.request_id(), GroupId(end.group())};
}

Request request_of(const wire::ClientStatus& status) {
  return {status.figures() ? Act::kNodeStatus : Act::kGroupStatus, status.request_id()};
}

Request request_of(const wire::ClientTrim& trim) {
  const GroupId group(trim.group());
  const bool is_local = trim.local() != nullptr;
  if (const wire::Retention* const rule = is_local ? trim.local() : trim.retention()) {
    return {Act::kRetention, trim.request_id(), group,
            (is_local ? "local bytes " : "bytes ") + std::to_string(rule->bytes()) + ", age_ns " +
                std::to_string(rule->age_ns())};
  }
  if (Index(trim.first_index()) == kWholeLog) return {Act::kDelete, trim.request_id(), group};
  return {Act::kTrim, trim.request_id(), group, "first " + std::to_string(trim.first_index())};
}

Request request_of(const wire::ClientTransfer& transfer) {
  return {Act::kTransfer, transfer.request_id(), GroupId(transfer.group()),
          "to " + std::to_string(transfer.to())};
}

std::string settings_in(const wire::ClientMembers& members) {
  std::string detail;
  for (const auto& [setting, value] : decode_settings(members.settings())) {
    const SettingRule* const rule = rule_of(setting);
    if (rule == nullptr) continue;
    const bool is_policy =
        setting == ClusterSetting::kFsync || setting == ClusterSetting::kNextFsync;
    detail.append(" ").append(rule->name).append("=");
    detail += is_policy ? FsyncPolicy::from_setting(value).to_string() : std::to_string(value);
  }
  for (std::uint32_t i = 0; i < flatbuffers::VectorLength(members.unset()) && i < 64; ++i) {
    if (const SettingRule* const rule = rule_of(ClusterSetting{members.unset()->Get(i)}))
      detail.append(" unset ").append(rule->name);
  }
  if (members.trial_ms() != 0) detail += " trial_ms " + std::to_string(members.trial_ms());
  return detail;
}

std::string owner_detail(const wire::ClientMembers& members) {
  const auto* const bytes = members.config();
  if (bytes == nullptr) return "malformed";
  const auto record = decode_config({bytes->data(), bytes->size()});
  if (!record || !record->owner) return "malformed";
  const GroupOwner& owner = *record->owner;
  std::string detail = "kind " + std::to_string(std::to_underlying(owner.kind));
  if (!owner.name.empty()) detail += " name " + owner.name;
  if (!owner.topic.empty())
    detail += " topic " + owner.topic + " partition " + std::to_string(owner.partition);
  return detail;
}

/// Its handler checks the right on each log.
Request request_of(const wire::ClientFollow& follow) { return {Act::kRead, follow.request_id()}; }

Request standby_request_of(const wire::ClientMembers& members) {
  const std::optional<Standby> standby = decode_standby(members.standby());
  if (!standby) return {Act::kChangeCluster, members.request_id(), {}, "malformed"};
  return {Act::kSetStandby,
          members.request_id(),
          {},
          standby->name + " on " + standby->prefix + "* keep_bytes " +
              std::to_string(standby->keep_bytes),
          standby->prefix};
}

Request request_of(const wire::ClientMembers& members) {
  if (members.change() == wire::MemberChange::SetStandby) return standby_request_of(members);
  if (members.change() == wire::MemberChange::SetOwner)
    return {Act::kSetOwner, members.request_id(), GroupId(members.group()), owner_detail(members)};
  if (members.change() == wire::MemberChange::None ||
      members.change() == wire::MemberChange::ListNames)
    return {Act::kListMembers, members.request_id()};
  if (members.change() == wire::MemberChange::BindName)
    return {Act::kBindName, members.request_id()};
  const char* const step = step_name(members.change());
  std::string detail = step != nullptr ? step : wire::EnumNameMemberChange(members.change());
  if (members.node() != 0) detail += " node " + std::to_string(members.node());
  if (members.by() != 0) detail += " by " + std::to_string(members.by());
  if (members.groups() != 0) detail += " " + std::to_string(members.groups());
  if (members.change() == wire::MemberChange::Place ||
      members.change() == wire::MemberChange::SetName ||
      is_step(members.change(), RecoveryStep::kForceVoter))
    detail += " group " + std::to_string(members.group()) + (members.pinned() ? " pinned" : "");
  if (members.change() == wire::MemberChange::SetFsync)
    detail +=
        " group " + std::to_string(members.group()) + (members.always() ? " always" : " default");
  if (members.change() == wire::MemberChange::SetMaintenance)
    detail += members.maintenance() ? " on" : " off";
  detail += settings_in(members);
  if (const std::uint32_t replicas = members.replicas(); replicas != 0)
    detail += " replicas " + (replicas == ~std::uint32_t{0} ? "all" : std::to_string(replicas));
  for (std::uint32_t i = 0; i < flatbuffers::VectorLength(members.nodes()) && i < 64; ++i)
    detail += (i == 0 ? " nodes " : ",") + std::to_string(members.nodes()->Get(i));
  const std::string_view zone = flatbuffers::GetStringView(members.zone());
  if (!zone.empty()) detail.append(" zone ").append(zone.substr(0, 64));
  const std::string_view name = flatbuffers::GetStringView(members.name());
  if (!name.empty()) detail.append(" name ").append(name.substr(0, kGroupNameBytesMax));
  const std::string_view address = flatbuffers::GetStringView(members.address());
  if (!address.empty()) detail.append(" at ").append(address.substr(0, 260));
  if (!name.empty() && (members.change() == wire::MemberChange::AddGroups ||
                        members.change() == wire::MemberChange::ForgetName))
    return {Act::kCreateLog, members.request_id(), {}, detail, std::string(name)};
  return {Act::kChangeCluster, members.request_id(), {}, detail};
}

Request request_of(const wire::ClientAccess& access) {
  const auto* const bytes = access.change();
  if (bytes == nullptr) return {Act::kListUsers, access.request_id()};
  const auto change = decode_change(std::as_bytes(std::span(bytes->data(), bytes->size())));
  return {Act::kChangeAccess, access.request_id(), {}, change ? describe(*change) : "malformed"};
}

template <class Table>
std::optional<Request> parse(const FrameView& frame) {
  const auto table = envelope_as<Table>(frame);
  if (!table || !frame.batches.empty()) return std::nullopt;
  return request_of(**table);
}

template <class Reply>
std::vector<std::byte> refuse(FrameKind kind, std::uint64_t request_id, Errc code) {
  flatbuffers::FlatBufferBuilder out;
  typename Reply::Builder reply(out);
  reply.add_request_id(request_id);
  reply.add_code(static_cast<std::uint16_t>(code));
  out.Finish(reply.Finish());
  std::vector<std::byte> frame(frame_prefix_bytes(out.GetSize()));
  write_frame_prefix(frame, kind, std::as_bytes(std::span(out.GetBufferPointer(), out.GetSize())),
                     0);
  return frame;
}

struct Kind {
  FrameKind request, reply;
  std::optional<Request> (*parse)(const FrameView&);
  std::vector<std::byte> (*refuse)(FrameKind, std::uint64_t, Errc);
};

template <class Table, class Reply>
constexpr Kind row(FrameKind request, FrameKind reply) {
  return {request, reply, parse<Table>, refuse<Reply>};
}

using enum FrameKind;
constexpr std::array kKinds = {
    row<wire::ClientRead, wire::ClientReadReply>(kClientRead, kClientReadReply),
    row<wire::ClientEnd, wire::ClientEndReply>(kClientEnd, kClientEndReply),
    row<wire::ClientStatus, wire::ClientStatusReply>(kClientStatus, kClientStatusReply),
    row<wire::ClientTrim, wire::ClientTrimReply>(kClientTrim, kClientTrimReply),
    row<wire::ClientTransfer, wire::ClientTransferReply>(kClientTransfer, kClientTransferReply),
    row<wire::ClientMembers, wire::ClientMembersReply>(kClientMembers, kClientMembersReply),
    row<wire::ClientAccess, wire::ClientAccessReply>(kClientAccess, kClientAccessReply),
    row<wire::ClientFollow, wire::ClientFollowReply>(kClientFollow, kClientFollowReply),
    row<wire::ClientFetch, wire::ClientFetchReply>(kClientFetch, kClientFetchReply),
};

}  // namespace

std::optional<Request> request_in(const FrameView& frame) {
  if (frame.kind == FrameKind::kClientAppend) return Request{Act::kAppend};
  if (frame.kind == kClientReadMany) return Request{Act::kRead};
  const auto* const kind = std::ranges::find(kKinds, frame.kind, &Kind::request);
  return kind == kKinds.end() ? std::nullopt : kind->parse(frame);
}

bool allows(const Rights& rights, Act act, std::optional<GroupId> group) {
  const Need& need = need_of(act);
  if (need.on == Need::On::kNothing) return true;
  if (need.on != Need::On::kItsGroup) return rights.on_all(need.rights);
  return group ? rights.on(*group, need.rights) : rights.on_some(need.rights);
}

bool allows(const Rights& rights, const Request& request) {
  const Need& need = need_of(request.act);
  return allows(rights, request.act, request.group) ||
         (need.on == Need::On::kItsName &&
          rights.on_name(NameKind::kLog, request.name, need.rights));
}

std::vector<std::byte> refusal_of(FrameKind kind, std::uint64_t request_id, Errc code) {
  // Older clients do not read the code of a status, and would take it for an empty node.
  if (kind == FrameKind::kClientStatus && code != Errc::kForbidden) return {};
  const auto* const found = std::ranges::find(kKinds, kind, &Kind::request);
  if (found == kKinds.end()) return {};
  return found->refuse(found->reply, request_id, code);
}

}  // namespace sluice::access
