#include "tools/commands/group_settings.h"

#include <fmt/format.h>

#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/members.h"
#include "tools/client/owners.h"
#include "wire/group_names.h"

namespace sluice::tools {
namespace {

template <class T>
T checked_as_admin(client::Outcome<T> outcome) {
  if (!outcome) throw Failure(message_for_admin(outcome.error()));
  return *std::move(outcome);
}

/// The other owners append without a writer, so the option would stop them.
void refuse_shared_logs(Link& link, const std::vector<GroupId>& groups) {
  const std::optional<GroupId> offsets = ask_members(link).offsets_group;
  for (const GroupId group : groups) {
    const GroupOwner owner = group == offsets ? GroupOwner{.kind = GroupOwner::Kind::kOffsets}
                                              : link.must(ask_owner(link.cluster(), group));
    using enum GroupOwner::Kind;
    if (owner.kind == kNone || owner.kind == kWriter || owner.kind == kBenchmark) continue;
    const std::string_view content = shared_content(owner);
    throw Failure(fmt::format("group {} {}, so it cannot be writer-only", group.value(),
                              content.empty() ? "has an owner (" + owner_text(owner) + ")"
                                              : fmt::format("holds {}", content)));
  }
}

}  // namespace

void GroupSettings::declare(OptionSet& options) {
  options.text("name", name_, "NAME",
               "create: open the group with this name, and create it if there is none. set: give "
               "the group this name. It has up to 64 letters, digits, '.', '_' or '-', and begins "
               "with a letter");
  options.flag("no-name", removes_name_, "set: remove the name of the group");
  options.text(
      "writer-only", writer_only_, "on|off",
      "create, set: with 'on' the log takes appends only from a fenced writer, also before "
      "its first one. Once it has had a writer, that cannot be turned off");
  options.text("wait-for-consumers", consumer_bytes_, "SIZE|off",
               "create, set: retention keeps the entries that a named consumer has not committed, "
               "until the log is larger than this, such as 100GiB");
  for (const char* option : {"name", "no-name"}) options.command_line_only(option);
}

void GroupSettings::parse() {
  if (!name_.empty() && !is_group_name(name_))
    throw UsageError(fmt::format("--name: {}", kGroupNameRule));
  if (!name_.empty() && removes_name_) throw UsageError("give --name or --no-name, not both");
  if (!writer_only_.empty()) {
    if (writer_only_ != "on" && writer_only_ != "off")
      throw UsageError(fmt::format("--writer-only: \"{}\" is not on or off", writer_only_));
    change_.writer_only = writer_only_ == "on";
  }
  if (consumer_bytes_.empty()) return;
  const std::uint64_t bytes = parse_size(consumer_bytes_).value_or(0);
  if (consumer_bytes_ != "off" && (bytes == 0 || bytes > GroupOptions::kConsumerBytesMax))
    throw UsageError(
        fmt::format("--wait-for-consumers: \"{}\" is no limit: give a size, such as 100GiB, or off",
                    consumer_bytes_));
  change_.consumer_bytes_max = bytes;
}

GroupId GroupSettings::open_group(Link& link, std::uint32_t replicas) const {
  return checked_as_admin(link.run(admin::open_group(link.cluster(), name_, replicas)));
}

std::string GroupSettings::set_name(Link& link, GroupId group) const {
  // The catalogue would give a name to a group that is deleted.
  const Errc code = link.run(link.cluster().log_end(group)).code;
  if (code == Errc::kUnknownGroup) throw Failure(admin::explain(code));
  link.must(admin::set_name(link.cluster(), group, name_));
  return name_.empty() ? "has no name" : "has the name " + name_;
}

void GroupSettings::set_options(
    Link& link, const std::vector<GroupId>& groups,
    const std::function<void(GroupId, const std::string&)>& on_set) const {
  if (change_.writer_only == true) refuse_shared_logs(link, groups);
  for (const GroupId group : groups) {
    const GroupOptions now =
        checked_as_admin(link.run(admin::set_options(link.cluster(), group, change_)));
    const auto owner = link.run(ask_owner(link.cluster(), group));
    const bool is_wal = owner && owner->kind == GroupOwner::Kind::kWriter;
    on_set(group, fmt::format("takes appends from {}, and its retention {}",
                              now.writer_only || is_wal ? "its writer only" : "all clients",
                              now.consumer_bytes_max == 0 ? "does not wait for consumers"
                                                          : "waits for consumers up to " +
                                                                size_text(now.consumer_bytes_max)));
  }
}

void GroupSettings::set_options_of_new(Link& link, GroupId first, std::uint32_t count) const {
  for (std::uint32_t i = 0; i < count; ++i)
    (void)checked_as_admin(
        link.run(admin::set_options(link.cluster(), GroupId(first.value() + i), change_)));
}

}  // namespace sluice::tools
