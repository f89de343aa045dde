#include "tools/bench/segment_watch.h"

#include <dirent.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

namespace sluice::tools {
namespace {

struct Listing {
  SegmentFiles segments, spares;
};

Listing files_in(const std::string& directory) {
  Listing found;
  DIR* const handle = ::opendir(directory.c_str());
  if (handle == nullptr) return found;
  while (const dirent* const entry = ::readdir(handle)) {
    const std::string_view name = entry->d_name;
    if (name.ends_with(".segment")) found.segments.emplace(entry->d_ino, name);
    if (name.starts_with("spare-")) found.spares.emplace(entry->d_ino, name);
  }
  ::closedir(handle);
  return found;
}

}  // namespace

SegmentWatch::SegmentWatch(std::vector<std::string> directories)
    : directories_(std::move(directories)), seen_(directories_.size()) {}

void SegmentWatch::look() {
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    Listing found = files_in(directories_[i]);
    see(i, std::move(found.segments), found.spares);
  }
}

void SegmentWatch::see(std::size_t directory, SegmentFiles now, const SegmentFiles& spares) {
  Seen& seen = seen_.at(directory);
  // A new file may get the inode of one that was unlinked.
  for (const auto& [file, name] : spares) {
    if (name.ends_with(".tmp")) seen.files.erase(file);
  }
  std::set<std::string> epochs;
  for (const auto& [file, epoch] : now) {
    const auto before = seen.files.find(file);
    if (before != seen.files.end() && before->second != epoch) seen.recycled.insert(epoch);
    epochs.insert(epoch);
  }
  seen.settled =
      epochs.size() >= 2 && seen.recycled.contains(*epochs.rbegin()) &&
      seen.recycled.contains(*std::next(epochs.rbegin())) &&
      std::ranges::all_of(spares, [&](const auto& one) { return seen.files.contains(one.first); });
  // What is a spare for a while keeps the name that it had.
  for (const auto& [file, epoch] : seen.files) now.emplace(file, epoch);
  seen.files = std::move(now);
}

bool SegmentWatch::all_recycled() const {
  return std::ranges::all_of(seen_, [](const Seen& seen) {
    return !seen.recycled.empty() && std::ranges::any_of(seen.files, [&](const auto& file) {
      return file.second > *seen.recycled.begin();
    });
  });
}

bool SegmentWatch::all_settled() const { return std::ranges::all_of(seen_, &Seen::settled); }

}  // namespace sluice::tools
