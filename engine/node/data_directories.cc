#include "engine/node/data_directories.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "engine/node/filesystems.h"
#include "engine/storage/last_writes.h"
#include "engine/storage/plain_file.h"
#include "engine/storage/spread.h"
#include "engine/storage/stream_links.h"
#include "engine/storage/stream_reader.h"

namespace sluice::shard {
namespace {

bool is_shortage(int error) {
  return error == ENOSPC || error == EDQUOT || error == EMFILE || error == ENFILE ||
         error == ENOMEM;
}

std::string cannot_write_into(const std::string& path, int error) {
  return "cannot write into data directory " + path + ": " + std::strerror(error);
}

}  // namespace

std::expected<std::unique_ptr<DataDirectories>, std::string> DataDirectories::find(
    io::Io& io, const Config& config) {
  std::unique_ptr<DataDirectories> found(new DataDirectories(io, config));
  if (auto why = found->take_survey(); !why.empty()) return std::unexpected(std::move(why));
  return found;
}

DataDirectories::~DataDirectories() {
  for (const io::Handle handle : locks_) io_.close(handle);
}

std::string DataDirectories::take_survey() {
  auto survey = storage::survey_directories(config_.data_dir, config_.extra_data_dirs,
                                            config_.accept_data_loss || config_.recover_alone);
  if (!survey) return survey.error();
  survey_ = std::move(*survey);
  return {};
}

std::string DataDirectories::open(const storage::DirectoryIdentity& identity,
                                  std::uint32_t shards) {
  // Another process may have used a directory until its lock was taken. The first lock fixes which
  // directories there are, and the other locks fix their content.
  if (auto why = take_survey(); !why.empty() || count() == 1) return why;
  std::vector<std::string> extra(survey_.paths.begin() + 1, survey_.paths.end());
  extra.insert(extra.end(), survey_.added.begin(), survey_.added.end());
  for (const std::string& path : extra) {
    if (auto why = lock(path); !why.empty()) return why;
  }
  if (auto why = take_survey(); !why.empty()) return why;
  if (survey_.record && survey_.record->first != identity.directory) {
    return "directory.a in " + config_.data_dir +
           " is of another node than identity.a: bring back the files of this node";
  }
  for (const std::string& path : survey_.old_copies) {
    tell({Notice::Level::kError, "old_directory",
          "data directory " + path +
              " is an older copy than the others: the later entries of its shards are lost here"});
  }
  if (!survey_.added.empty() || shards != identity.shards) {
    if (auto why = data_dirs_problem(count(), shards); !why.empty()) return why;
  }
  for (std::uint32_t number = 1; number < paths().size(); ++number) {
    if (auto why = link(number, paths()[number]); !why.empty()) return why;
  }
  return settle_moves();
}

std::string DataDirectories::lock(const std::string& path) {
  const auto handle = storage::lock_directory(io_, path);
  if (!handle) return handle.error();
  locks_.push_back(*handle);
  return {};
}

std::string DataDirectories::link(std::uint32_t number, const std::string& path) const {
  const std::string name = config_.data_dir + "/" + storage::directory_link_name(number);
  if (storage::link_text(name) == path) return {};
  const std::string temporary = name + ".tmp";
  ::unlink(temporary.c_str());
  const bool is_made = ::symlink(path.c_str(), temporary.c_str()) == 0 &&
                       std::rename(temporary.c_str(), name.c_str()) == 0;
  const int error = is_made ? storage::sync_names_in(config_.data_dir) : errno;
  return error == 0 ? "" : "cannot make the link " + name + ": " + std::strerror(error);
}

/// An extra directory belongs to the node when the first one counts it. Until then it has no
/// stream, and the next start may add it again or do without it.
std::string DataDirectories::add_directories(const storage::DirectoryIdentity& identity) {
  if (survey_.added.empty()) return {};
  storage::DirectoryRecord first{.first = identity.directory, .node = identity.node, .marks = {}};
  first = survey_.record.value_or(first);
  // With this record, the next start recognises an extra directory that a crash leaves uncounted.
  if (const int error = storage::write_directory_record(config_.data_dir, first); error != 0)
    return cannot_write_into(config_.data_dir, error);
  for (const std::string& path : std::exchange(survey_.added, {})) {
    const auto number = static_cast<std::uint32_t>(paths().size());
    int error = storage::write_directory_record(path, {first.first, first.node, number, {0}});
    if (error == 0) error = storage::sync_names_in(path + "/..");  // it may be new
    if (error != 0) return cannot_write_into(path, error);
    if (auto why = link(number, path); !why.empty()) return why;
    first.marks.push_back(0);
    survey_.paths.push_back(path);
  }
  if (const int error = storage::write_directory_record(config_.data_dir, first); error != 0)
    return cannot_write_into(config_.data_dir, error);
  survey_.record = std::move(first);
  return {};
}

std::string DataDirectories::spread(const storage::DirectoryIdentity& identity) {
  if (count() == 1) return {};
  if (auto why = add_directories(identity); !why.empty()) return why;
  warn_of_shared_filesystems();
  std::vector<std::uint32_t> now;
  for (std::uint32_t shard = 0; shard < identity.shards; ++shard)
    now.push_back(number_of(identity.stream_of(ShardId(shard))));
  const std::vector<std::uint32_t> wanted = storage::spread_shards(now, count());
  for (std::uint32_t shard = 0; shard < identity.shards; ++shard) {
    // Directories are never removed, so the first one has too few streams only by an operator's
    // act.
    if (wanted[shard] == now[shard] || wanted[shard] == 0) continue;
    if (auto why = move(identity, ShardId(shard), wanted[shard]); !why.empty()) return why;
  }
  return {};
}

std::string DataDirectories::move(const storage::DirectoryIdentity& identity, ShardId shard,
                                  std::uint32_t number) {
  const std::string &data_dir = config_.data_dir, &target = paths()[number];
  const ShardId stream = identity.stream_of(shard);
  const std::string folder = storage::shard_directory(data_dir, stream);
  if (!storage::directory_number_of(data_dir, stream)) return {};
  if (auto why = storage::wait_for_last_writes(io_, folder, config_.start_stopped); !why.empty())
    return why;
  if (config_.start_stopped && config_.start_stopped()) return storage::kStoppedInStart;
  const std::uint64_t bytes = storage::stream_bytes(data_dir, stream);
  const std::string what =
      folder + " (" + std::to_string((bytes + 999'999) / 1'000'000) + " MB) to " + target;
  const Space space = space_at(target);
  int error = ENOSPC;
  if (space.size_bytes == 0 || space.free_bytes >= bytes) {
    Notice notice(Notice::Level::kInfo, "shard_moves", "moves " + what);
    notice.numbers = {{"bytes", bytes}};
    if (bytes != 0) tell(notice);
    error = storage::move_stream(io_, data_dir, stream, number, config_.start_stopped);
  }
  if (auto why = settle_moves(); !why.empty()) return why;
  if (error == ECANCELED) return storage::kStoppedInStart;
  if (number_of(stream) != number) {
    tell({Notice::Level::kWarning, "shard_stays",
          "cannot move " + what + ": " + std::strerror(error) + "; the next start tries again"});
  }
  return {};
}

std::string DataDirectories::settle_moves() const {
  const int error = storage::settle_moves(config_.data_dir);
  if (error == 0) return {};
  return "cannot finish the move of a shard (shard-*.mov* in " + config_.data_dir +
         "): " + std::strerror(error) + "; look at the disks, and start the node again";
}

std::string DataDirectories::place_new_streams(const storage::DirectoryIdentity& next) {
  if (count() == 1) return {};
  if (auto why = add_directories(next); !why.empty()) return why;
  warn_of_shared_filesystems();
  for (std::uint32_t shard = 0; shard < next.shards; ++shard) {
    const std::uint32_t number = shard % count();
    if (number == 0) continue;
    const ShardId stream = next.stream_of(ShardId(shard));
    if (const int error = storage::make_linked_stream(io_, config_.data_dir, stream, number))
      return cannot_write_into(paths()[number], error);
  }
  return {};
}

void DataDirectories::remove_unused_links(const storage::DirectoryIdentity& identity) const {
  if (count() > 1) storage::remove_unused_links(config_.data_dir, identity);
}

/// A first directory that is one step behind looks like a crash, so only two steps expose its copy.
std::string DataDirectories::advance_marks() {
  const std::string why = step_marks();
  return why.empty() ? step_marks() : why;
}

bool DataDirectories::is_still_there(std::uint32_t number) {
  struct stat about{};
  if (::stat(paths()[number].c_str(), &about) != 0) return is_shortage(errno);
  const std::pair<std::uint64_t, std::uint64_t> found{about.st_dev, about.st_ino};
  if (number == inodes_.size()) inodes_.push_back(found);
  return number >= inodes_.size() || inodes_[number] == found;
}

/// The extra directories come first. After a crash they are ahead by one, and get that mark again.
std::string DataDirectories::step_marks() {
  if (paths().size() == 1) return {};
  for (std::uint32_t number = 0; number < paths().size(); ++number) {
    // A record in the bare mount point would make it pass for the disk.
    if (!is_still_there(number))
      return "data directory " + paths()[number] + " has gone: mount its disk again";
  }
  storage::DirectoryRecord first = *survey_.record;
  for (std::uint32_t number = 1; number < paths().size(); ++number) {
    std::uint64_t& mark = first.marks[number - 1];
    const int error = storage::write_directory_record(
        paths()[number], {first.first, first.node, number, {mark + 1}});
    if (error != 0 && !is_shortage(error)) return cannot_write_into(paths()[number], error);
    if (error == 0) ++mark;
  }
  const int error = storage::write_directory_record(config_.data_dir, first);
  if (error == 0) survey_.record = std::move(first);
  return error == 0 || is_shortage(error) ? "" : cannot_write_into(config_.data_dir, error);
}

std::uint32_t DataDirectories::number_of(ShardId stream) const {
  const std::uint32_t number = storage::directory_number_of(config_.data_dir, stream).value_or(0);
  return number < paths().size() ? number : 0;
}

void DataDirectories::warn_of_shared_filesystems() const {
  const Filesystems all(config_.data_dir, paths());
  for (std::uint32_t number = 1; number < paths().size(); ++number) {
    std::uint32_t other = 0;
    while (all.device_of(ShardId(other)) != all.device_of(ShardId(number))) ++other;
    if (other == number) continue;
    tell({Notice::Level::kWarning, "shared_filesystem",
          "data directories " + paths()[other] + " and " + paths()[number] +
              " are on the same filesystem: is a disk not mounted?"});
  }
}

void DataDirectories::tell(const Notice& notice) const {
  if (config_.on_notice) config_.on_notice(notice);
}

}  // namespace sluice::shard
