#include "engine/storage/directory_survey.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "engine/config.h"
#include "engine/storage/plain_file.h"

namespace sluice::storage {
namespace {

constexpr const char* kReplaceNode =
    "replace this node: start a new one with empty directories and --join, then run 'sluice "
    "member replace'";

/// Keeps symbolic links, because a link may be the stable name of a disk.
std::string absolute_path(const std::string& path) {
  std::error_code unknown;
  const std::filesystem::path whole = std::filesystem::absolute(path, unknown) / "";
  return unknown ? path : whole.lexically_normal().parent_path().string();
}

bool is_same_directory(const std::string& one, const std::string& other) {
  std::error_code missing;
  return std::filesystem::equivalent(one, other, missing);
}

bool lies_within(const std::string& inner, const std::string& outer) {
  const auto resolved = [](const std::string& path) {
    std::error_code unknown;
    return (std::filesystem::weakly_canonical(path, unknown) / "").string();
  };
  return !resolved(outer).empty() && resolved(inner).starts_with(resolved(outer));
}

std::string overlap_problem(const std::vector<std::string>& paths) {
  for (const std::string& one : paths) {
    for (const std::string& other : paths) {
      if (&one == &other) continue;
      if (one == other || is_same_directory(one, other))
        return "data directories " + one + " and " + other + " are the same: name each one once";
      if (lies_within(one, other))
        return "data directory " + one + " lies within " + other + ": name separate directories";
    }
  }
  return {};
}

/// Each step returns what is wrong, or nothing.
class Surveyor {
 public:
  Surveyor(const std::string& data_dir, bool accepts_old)
      : first_(absolute_path(data_dir)), accepts_old_(accepts_old) {}

  std::string run(const std::vector<std::string>& given) {
    if (auto why = read_first(); !why.empty()) return why;
    std::vector<std::string> paths{first_};
    for (const std::string& path : given.empty() ? links_ : given) {
      if (!path.empty()) paths.push_back(absolute_path(path));
    }
    if (auto why = overlap_problem(paths); !why.empty()) return why;
    for (std::size_t i = 1; i < paths.size(); ++i) {
      if (auto why = look_into(paths[i]); !why.empty()) return why;
    }
    return omission_problem();
  }

  [[nodiscard]] DirectorySurvey take() { return std::move(survey_); }

 private:
  std::string read_first() {
    auto record = read_directory_record(first_);
    if (!record) return record.error() + "; bring one of them back, or " + kReplaceNode;
    survey_.record = std::move(*record);
    if (survey_.record && survey_.record->number != 0) {
      return "data directory " + first_ + " is an extra data directory of node " +
             std::to_string(survey_.record->node.value()) +
             ", not its first one: correct --data-dir, or mount each disk at its former place";
    }
    if (!survey_.record && !link_text(first_ + "/" + directory_link_name(1)).empty()) {
      return "data directory " + first_ +
             " lacks directory.a and directory.b: bring one of them back, or " + kReplaceNode;
    }
    const std::size_t count = 1 + (survey_.record ? survey_.record->marks.size() : 0);
    links_.resize(count);
    for (std::uint32_t number = 1; number < count; ++number) {
      const std::string text = link_text(first_ + "/" + directory_link_name(number));
      if (!text.empty()) links_[number] = absolute_path(std::filesystem::path(first_) / text);
    }
    survey_.paths.resize(count);
    survey_.paths.front() = first_;
    return {};
  }

  /// Returns the number of the extra directory that was at `path`, or 0.
  [[nodiscard]] std::uint32_t number_at(const std::string& path) const {
    for (std::uint32_t number = 1; number < links_.size(); ++number) {
      if (links_[number] == path || is_same_directory(links_[number], path)) return number;
    }
    return 0;
  }

  std::string look_into(const std::string& path) {
    const std::string name = "extra data directory " + path;
    const std::string mount_it = ": mount its disk. If the disk is lost, ";
    const std::uint32_t expected = number_at(path);
    int error = 0;
    const std::vector<std::string> names = list_names(path, error);
    if (error == ENOENT && expected != 0) return name + " is missing" + mount_it + kReplaceNode;
    if (error == ENOENT) return name + " is missing: mount its disk, or create it for a new disk";
    if (error != 0) return "cannot read " + name + ": " + std::strerror(error);
    const bool has_logs = std::ranges::any_of(names, [](const std::string& each) {
      return each.starts_with("shard-") || each.starts_with("identity.");
    });
    const auto record = read_directory_record(path);
    if (!record) return record.error() + "; bring one of them back, or " + kReplaceNode;
    if (*record) {
      if (auto why = owner_problem(path, **record); !why.empty()) return why;
      if ((*record)->number < links_.size()) return accept(path, **record, expected);
    }
    if (has_logs && *record) return old_copy_text(first_, path);
    if (has_logs) {
      return name +
             " has the files of a node, but no directory.a or directory.b of this one: mount the "
             "right disk, or name another directory";
    }
    if (expected != 0) return name + " is empty" + mount_it + kReplaceNode;
    // If it has a record, a start ended while it added this directory.
    survey_.added.push_back(path);
    return {};
  }

  [[nodiscard]] std::string owner_problem(const std::string& path,
                                          const DirectoryRecord& record) const {
    const std::string node = "node " + std::to_string(record.node.value());
    if (record.number == 0) {
      return "extra data directory " + path + " is the first data directory of " + node +
             ": correct --data-dir and --extra-data-dir, or mount each disk at its former place";
    }
    if (!survey_.record) {
      return "data directory " + first_ + " is missing, empty or not that of " + node +
             ", to which " + path + " belongs: mount the right disks. If one is lost, " +
             kReplaceNode;
    }
    if (record.first == survey_.record->first) return {};
    return "extra data directory " + path + " belongs to another node (" + node + ") than " +
           first_ + ": mount the right disks, or name other directories";
  }

  std::string accept(const std::string& path, const DirectoryRecord& record,
                     std::uint32_t expected) {
    std::string& known = survey_.paths[record.number];
    if (expected != 0 && expected != record.number) {
      return "extra data directory " + path + " has the disk that was at " + links_[record.number] +
             ": mount each disk at its former place";
    }
    if (!known.empty())
      return "extra data directories " + known + " and " + path + " are copies: name only one";
    const std::uint64_t mark = record.marks.front();
    const std::uint64_t mark_min = survey_.record->marks[record.number - 1];
    if (mark > mark_min + 1) return old_copy_text(first_, path);
    if (mark < mark_min && !accepts_old_) {
      return old_copy_text(path, first_) +
             ". If no other node has the entries, start once with --accept-data-loss";
    }
    if (mark < mark_min) survey_.old_copies.push_back(path);
    known = path;
    return {};
  }

  [[nodiscard]] static std::string old_copy_text(const std::string& old, const std::string& newer) {
    return "data directory " + old + " is an older copy than " + newer +
           ": mount the current disk, or " + kReplaceNode;
  }

  [[nodiscard]] std::string omission_problem() const {
    for (std::uint32_t number = 1; number < links_.size(); ++number) {
      if (!survey_.paths[number].empty()) continue;
      if (links_[number].empty()) {
        return "the link " + first_ + "/" + directory_link_name(number) +
               " is missing: name all extra data directories with --extra-data-dir";
      }
      return "--extra-data-dir does not name " + links_[number] +
             ", which belongs to this node: name all extra data directories, or none";
    }
    if (links_.size() + survey_.added.size() <= kDataDirsMax) return {};
    return "a node has at most " + std::to_string(kDataDirsMax) + " data directories";
  }

  const std::string first_;
  const bool accepts_old_;
  std::vector<std::string> links_;  // by number; empty: there is no such link
  DirectorySurvey survey_;
};

}  // namespace

std::expected<DirectorySurvey, std::string> survey_directories(
    const std::string& data_dir, const std::vector<std::string>& given, bool accepts_old) {
  Surveyor surveyor(data_dir, accepts_old);
  if (auto why = surveyor.run(given); !why.empty()) return std::unexpected(std::move(why));
  return surveyor.take();
}

std::string directory_link_name(std::uint32_t number) {
  return "directory-" + std::to_string(number);
}

std::vector<std::string> linked_directories(const std::string& data_dir) {
  std::vector<std::string> paths{data_dir};
  for (std::uint32_t number = 1; number < kDataDirsMax; ++number) {
    const std::string text = link_text(data_dir + "/" + directory_link_name(number));
    if (text.empty()) break;
    paths.push_back(std::filesystem::path(data_dir) / text);
  }
  return paths;
}

}  // namespace sluice::storage
