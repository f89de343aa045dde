#include "tools/commands/group_settings.h"

#include <fmt/format.h>

#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/answers.h"
#include "tools/client/log_marks.h"
#include "tools/client/members.h"
#include "tools/consumers/link.h"
#include "wire/group_names.h"

namespace sluice::tools {
namespace {

template <class T>
T checked_as_admin(client::Outcome<T> outcome) {
  if (!outcome && outcome.error().code == Errc::kForbidden)
    throw Failure(outcome.error().message + ". This change needs the right 'admin'");
  return checked(std::move(outcome));
}

}  // namespace

void GroupSettings::declare(OptionSet& options) {
  options.text("name", name_, "NAME",
               "create: open the group with this name, and create it if there is none. set: give "
               "the group this name. It has up to 64 letters, digits, '.', '_' or '-', and begins "
               "with a letter");
  options.flag("no-name", removes_name_, "set: remove the name of the group");
  options.text("writer-only", writer_only_, "on|off",
               "create, set: with 'on' the log takes appends only from its fenced writer");
  options.text("wait-for-consumers", consumer_bytes_, "SIZE|off",
               "create, set: retention keeps the entries that a named consumer has not committed, "
               "until the log is larger than this, such as 100GiB");
  for (const char* option : {"name", "no-name"}) options.command_line_only(option);
  for (const char* option : {"writer-only", "wait-for-consumers"}) options.unshare(option);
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

client::Session GroupSettings::open_session() const {
  return checked(client::Session::open(
      {.client = client_options(cluster_), .timeout_ms = cluster_.timeout_ms}));
}

GroupId GroupSettings::open_group(std::uint32_t replicas) const {
  return checked_as_admin(open_session().open_group(name_, replicas).get());
}

std::string GroupSettings::set_name(GroupId group) const {
  // The catalogue would give a name to a group that is deleted.
  const LogMark mark = ask_mark(cluster_, group, kOptionsProducer);
  if (mark.end.code == Errc::kUnknownGroup) throw Failure(mark.problem);
  (void)ask_members(cluster_, {.change = client::MembersOptions::Change::kSetName,
                               .timeout_ms = cluster_.timeout_ms,
                               .group = group,
                               .name = name_});
  return name_.empty() ? "has no name" : "has the name " + name_;
}

/// Consumers and listeners append without a writer, so the option would stop them.
void GroupSettings::refuse_shared_log(GroupId group) const {
  std::string_view content = store_at(ask_mark(cluster_, group, kAdminProducer).end, group);
  if (ask_members(cluster_, {.timeout_ms = cluster_.timeout_ms}).offsets_group == group)
    content = "the offsets of consumers";
  if (!content.empty())
    throw Failure(
        fmt::format("group {} holds {}, so it cannot be writer-only", group.value(), content));
}

void GroupSettings::set_options(
    const std::vector<GroupId>& groups,
    const std::function<void(GroupId, const std::string&)>& on_set) const {
  if (change_.writer_only == true)
    for (const GroupId group : groups) refuse_shared_log(group);
  const client::Session session = open_session();
  for (const GroupId group : groups) {
    const GroupOptions now = checked_as_admin(session.set_group_options(group, change_).get());
    on_set(group, fmt::format("takes appends from {}, and its retention {}",
                              now.writer_only ? "its writer only" : "all clients",
                              now.consumer_bytes_max == 0 ? "does not wait for consumers"
                                                          : "waits for consumers up to " +
                                                                size_text(now.consumer_bytes_max)));
  }
}

void GroupSettings::set_options_of_new(GroupId first, std::uint32_t count) const {
  const client::Session session = open_session();
  for (std::uint32_t i = 0; i < count; ++i)
    (void)checked_as_admin(session.set_group_options(GroupId(first.value() + i), change_).get());
}

}  // namespace sluice::tools
