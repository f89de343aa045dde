#include "tools/client/group_lookup.h"

#include <fmt/format.h>

#include <ranges>
#include <utility>

#include "engine/admin/groups.h"
#include "tools/cli/errors.h"
#include "tools/client/members.h"

namespace sluice::tools {
namespace {

std::optional<GroupId> look_up(Link& link, const std::string& name) {
  const client::Outcome<GroupId> group = link.run(admin::look_up_name(link.cluster(), name));
  if (group) return *group;
  if (group.error().code == Errc::kUnknownGroup) return std::nullopt;
  throw Failure(group.error().message);
}

std::string of_place(const std::string& place) { return place.empty() ? "" : " of " + place; }

}  // namespace

GroupLookup::GroupLookup(const ClusterOptions& cluster, const std::string& place)
    : look_up_([&cluster](const std::string& name) {
        const SavedSignalMask mask;
        Link link(cluster);
        return look_up(link, name);
      }),
      place_(of_place(place)) {}

void GroupLookup::use(Link& link) {
  look_up_ = [&link](const std::string& name) { return look_up(link, name); };
}

GroupLookup::GroupLookup(std::function<GroupNames()> read_names, const std::string& place)
    : look_up_([read = std::move(read_names),
                names = std::optional<GroupNames>()](const std::string& name) mutable {
        if (!names) names = read();
        return group_named(*names, name);
      }),
      place_(of_place(place)) {}

void GroupLookup::declare(OptionSet& options, std::string option, std::uint32_t& group,
                          std::string help, std::uint32_t number_max) {
  options.number(option, group, {0, number_max}, std::move(help));
  options.allow_names(option, "GROUP", [this, &group](const std::string& name) {
    if (!is_group_name(name)) throw UsageError(kGroupNameRule);
    unresolved_.push_back({&group, name});
  });
}

void GroupLookup::declare_log(OptionSet& options, std::uint32_t& group) {
  declare(options, "group", group, "name or number of the log");
}

GroupId GroupLookup::find(std::string_view name) {
  std::optional<GroupId> group = group_named(given_, name);
  try {
    if (!group) group = look_up_(std::string(name));
  } catch (const Failure& why) {
    throw Failure(fmt::format("cannot look up the group {}{}: {}", name, place_, why.what()));
  }
  if (!group) throw Failure(fmt::format("no group{} has the name {}", place_, name));
  given_[*group] = name;
  return *group;
}

void GroupLookup::resolve() {
  for (const Declared& option : std::exchange(unresolved_, {}))
    *option.group = find(option.name).value();
}

std::string GroupLookup::with_numbers(std::string_view list) {
  std::string numbers;
  for (const auto part : std::views::split(list, ',')) {
    const std::string_view item(part);
    const std::string_view word = item.substr(0, item.find('='));
    numbers += is_group_name(word) ? std::to_string(find(word).value()) : std::string(word);
    numbers.append(item.substr(word.size())).append(",");
  }
  if (!numbers.empty()) numbers.pop_back();
  return numbers;
}

std::vector<std::string> GroupLookup::with_numbers(const std::vector<std::string>& lists) {
  std::vector<std::string> numbers;
  for (const std::string& list : lists) numbers.push_back(with_numbers(list));
  return numbers;
}

int GroupLookup::run(const std::function<int()>& work) {
  resolve();
  try {
    return work();
  } catch (const OutputFailure&) {
    throw;
  } catch (const Failure& why) {
    if (given_.empty()) throw;
    throw Failure(why.what() + legend());
  }
}

std::string GroupLookup::given_name(GroupId group) const {
  return given_.contains(group) ? given_.at(group) : "";
}

std::string GroupLookup::text_of(GroupId group) const { return group_text(group, given_); }

std::string GroupLookup::legend() const {
  std::string text;
  for (const auto& [group, name] : given_)
    text += fmt::format("{}{} is group {}", text.empty() ? "" : ", ", name, group.value());
  return text.empty() ? "" : fmt::format(" ({}{})", text, place_);
}

std::string group_text(GroupId group, const GroupNames& names) {
  const auto found = names.find(group);
  return fmt::format("group {}{}", group.value(),
                     found == names.end() ? "" : " (" + found->second + ")");
}

}  // namespace sluice::tools
