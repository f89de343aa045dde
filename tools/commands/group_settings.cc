#include "tools/commands/group_settings.h"

#include <fmt/format.h>

#include <cstddef>
#include <expected>
#include <optional>

#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/cli/sizes.h"
#include "tools/client/members.h"
#include "tools/client/owners.h"
#include "wire/group_names.h"
#include "wire/writers.h"

namespace sluice::tools {
namespace {

template <class T>
T checked_as_admin(client::Outcome<T> outcome) {
  if (!outcome) throw Failure(message_for_admin(outcome.error()));
  return *std::move(outcome);
}

/// Returns the results of `ask` for all groups, which it asks side by side.
template <class Ask>
auto ask_each(Link& link, const std::vector<GroupId>& groups, Ask ask) {
  constexpr std::size_t kPendingMax = 256;
  const auto begin = [&](std::size_t i) { return ask(groups[i]); };
  return link.run(admin::when_each(groups.size(), kPendingMax, begin));
}

std::vector<client::Outcome<GroupOwner>> owners_of(Link& link, const std::vector<GroupId>& groups) {
  return ask_each(link, groups, [&](GroupId group) { return ask_owner(link.cluster(), group); });
}

/// After a failure it begins no further change, and those get the same error.
std::vector<client::Outcome<GroupOptions>> change_options(Link& link,
                                                          const std::vector<GroupId>& groups,
                                                          client::GroupOptionsChange change,
                                                          Sequence writer) {
  std::optional<client::Error> failed;
  return ask_each(link, groups, [&](GroupId group) -> Task<client::Outcome<GroupOptions>> {
    if (failed) co_return std::unexpected(*failed);
    auto outcome = co_await admin::set_options(link.cluster(), group, change, writer);
    if (!outcome) failed = outcome.error();
    co_return outcome;
  });
}

/// The other owners append without a writer, so the option would stop them.
void refuse_shared_logs(Link& link, const std::vector<GroupId>& groups) {
  const std::optional<GroupId> offsets = ask_members(link).offsets_group;
  const auto owners = owners_of(link, groups);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const GroupId group = groups[i];
    const GroupOwner owner =
        group == offsets ? GroupOwner{.kind = GroupOwner::Kind::kOffsets} : checked(owners[i]);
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
  options.text(
      "name", name_, "NAME",
      "create: open the group with this name, and create it if there is none. set: give "
      "the group this name. It has up to 255 letters, digits, '.', '_', '-' or '/', and begins "
      "with a letter, or with a digit if it has a '/'");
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
    Link& link, const std::vector<GroupId>& groups, Sequence writer,
    const std::function<void(GroupId, const std::string&)>& on_set) const {
  if (change_.writer_only == true) refuse_shared_logs(link, groups);
  const auto results = change_options(link, groups, change_, writer);
  const auto owners = owners_of(link, groups);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (!results[i]) continue;
    const GroupOptions now = *results[i];
    const bool is_wal = owners[i] && owners[i]->kind == GroupOwner::Kind::kWriter;
    on_set(groups[i],
           fmt::format("takes appends from {}, and its retention {}",
                       now.writer_only || is_wal ? "its writer only" : "all clients",
                       now.consumer_bytes_max == 0
                           ? "does not wait for consumers"
                           : "waits for consumers up to " + size_text(now.consumer_bytes_max)));
  }
  for (const auto& result : results) (void)checked_as_admin(result);
}

void GroupSettings::set_options_of_new(Link& link, GroupId first, std::uint32_t count) const {
  std::vector<GroupId> groups;
  for (std::uint32_t i = 0; i < count; ++i) groups.emplace_back(first.value() + i);
  for (const auto& result : change_options(link, groups, change_, kNoWriter))
    (void)checked_as_admin(result);
}

}  // namespace sluice::tools
