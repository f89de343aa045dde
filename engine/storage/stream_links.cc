#include "engine/storage/stream_links.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <string_view>
#include <vector>

#include "engine/config.h"
#include "engine/storage/ballast.h"
#include "engine/storage/directory_survey.h"
#include "engine/storage/plain_file.h"

namespace sluice::storage {
namespace {

constexpr const char* kMovingIn = ".moving-in";
constexpr const char* kMovedOut = ".moved-out";

std::string stream_link_text(ShardId stream, std::uint32_t number) {
  return shard_directory(directory_link_name(number), stream);
}

bool has_entry(const std::string& path) {
  struct stat about{};
  return ::lstat(path.c_str(), &about) == 0 || errno != ENOENT;
}

/// Returns the streams for which `data_dir` has the name "shard-N" with this suffix.
std::vector<ShardId> streams_named(const std::string& data_dir, const char* suffix, int& error) {
  constexpr std::string_view kPrefix = "shard-";
  std::vector<ShardId> streams;
  for (const std::string& name : list_names(data_dir, error)) {
    if (!name.starts_with(kPrefix)) continue;
    std::uint32_t number = 0;
    std::from_chars(name.data() + kPrefix.size(), name.data() + name.size(), number);
    if (data_dir + "/" + name == shard_directory(data_dir, ShardId(number)) + suffix)
      streams.emplace_back(number);
  }
  return streams;
}

int rename_durably(const std::string& data_dir, const std::string& from, const std::string& to) {
  return std::rename(from.c_str(), to.c_str()) == 0 ? sync_names_in(data_dir) : errno;
}

/// The link comes first, so that a crash leaves no folder that the next start cannot find.
int make_linked_folder(io::Io& io, const std::string& data_dir, const std::string& link,
                       const std::string& text) {
  const std::filesystem::path target = data_dir + "/" + text;
  // Files at the target are not those of this stream, so no link may lead to their removal.
  if (::rmdir(target.c_str()) != 0 && errno != ENOENT) return errno;
  if (::symlink(text.c_str(), link.c_str()) != 0) return errno;
  int error = sync_names_in(data_dir);
  if (error != 0 || !io.make_directory(target.c_str(), error)) return error;
  return sync_names_in(target.parent_path());
}

/// Removes a folder with its files, or a link with its target. The link goes last.
int remove_with_target(const std::string& data_dir, const std::string& path) {
  std::error_code code;
  if (const std::string text = link_text(path); !text.empty()) {
    const std::filesystem::path target = data_dir + "/" + text;
    std::filesystem::remove_all(target, code);
    if (code) return code.value();
    if (const int error = sync_names_in(target.parent_path()); error != 0) return error;
  }
  std::filesystem::remove_all(path, code);
  return code ? code.value() : sync_names_in(data_dir);
}

/// Writes every block, because the reserve consists of files that own their space.
int copy_bytes(const std::string& from, const std::string& to,
               const std::function<bool()>& stopped) {
  std::vector<std::byte> buffer(1u << 20);
  PlainFile input(from, PlainFile::Mode::kRead), output(to, PlainFile::Mode::kCreate);
  for (auto bytes = input.read(buffer); !bytes.empty() && output.error() == 0;
       bytes = input.read(buffer)) {
    if (stopped && stopped()) return ECANCELED;
    output.write(bytes);
  }
  output.sync();
  return input.error() != 0 ? input.error() : output.error();
}

int copy_folder(io::Io& io, const std::string& from, const std::string& to,
                const std::function<bool()>& stopped) {
  int error = 0;
  for (const std::string& name : list_names(from, error)) {
    if (error != 0) break;
    if (name.starts_with(Ballast::kNamePrefix)) continue;  // it holds space of its own filesystem
    const std::string source = from + "/" + name, copy = to + "/" + name;
    std::error_code code;
    const auto status = std::filesystem::symlink_status(source, code);
    if (std::filesystem::is_regular_file(status)) {
      error = copy_bytes(source, copy, stopped);
    } else if (!std::filesystem::is_directory(status)) {
      error = code ? code.value() : EINVAL;
    } else if (io.make_directory(copy.c_str(), error)) {
      error = copy_folder(io, source, copy, stopped);
    }
  }
  return error != 0 ? error : sync_names_in(to);
}

}  // namespace

std::optional<std::uint32_t> directory_number_of(const std::string& data_dir, ShardId stream) {
  const std::string path = shard_directory(data_dir, stream), text = link_text(path);
  for (std::uint32_t number = 1; number < kDataDirsMax && !text.empty(); ++number) {
    if (text == stream_link_text(stream, number)) return number;
  }
  struct stat own{}, parent{};
  const bool is_plain = text.empty() && ::stat(path.c_str(), &own) == 0 &&
                        ::stat(data_dir.c_str(), &parent) == 0 && own.st_dev == parent.st_dev;
  return is_plain ? std::optional(0u) : std::nullopt;
}

std::uint64_t stream_bytes(const std::string& data_dir, ShardId stream) {
  std::error_code code, no_file;
  std::uint64_t sum = 0;
  for (std::filesystem::recursive_directory_iterator at(shard_directory(data_dir, stream), code),
       end;
       !code && at != end; at.increment(code)) {
    if (const std::uint64_t size = at->file_size(no_file); !no_file) sum += size;
  }
  return sum;
}

int make_linked_stream(io::Io& io, const std::string& data_dir, ShardId stream,
                       std::uint32_t number) {
  return make_linked_folder(io, data_dir, shard_directory(data_dir, stream),
                            stream_link_text(stream, number));
}

int move_stream(io::Io& io, const std::string& data_dir, ShardId stream, std::uint32_t number,
                const std::function<bool()>& stopped) {
  const std::string path = shard_directory(data_dir, stream), copy = path + kMovingIn;
  int error = make_linked_folder(io, data_dir, copy, stream_link_text(stream, number));
  if (error == 0) error = copy_folder(io, path, copy, stopped);
  if (error == 0) error = rename_durably(data_dir, path, path + kMovedOut);
  return error == 0 ? rename_durably(data_dir, copy, path) : error;
}

int settle_moves(const std::string& data_dir) {
  // A killed process may have left step 3 in memory only.
  int error = sync_names_in(data_dir);
  if (error != 0) return error;
  for (const ShardId stream : streams_named(data_dir, kMovedOut, error)) {
    const std::string path = shard_directory(data_dir, stream);
    if (error != 0) break;
    error = has_entry(path) ? remove_with_target(data_dir, path + kMovedOut)
                            : rename_durably(data_dir, path + kMovedOut, path);
  }
  if (error != 0) return error;
  for (const ShardId stream : streams_named(data_dir, kMovingIn, error)) {
    if (error != 0) break;
    error = remove_with_target(data_dir, shard_directory(data_dir, stream) + kMovingIn);
  }
  return error;
}

void remove_unused_links(const std::string& data_dir, const DirectoryIdentity& identity) {
  int error = 0;
  for (const ShardId stream : streams_named(data_dir, "", error)) {
    const bool is_used = stream.value() >= identity.first_stream &&
                         stream.value() - identity.first_stream < identity.shards;
    if (is_used || directory_number_of(data_dir, stream).value_or(0) == 0) continue;
    const std::string link = shard_directory(data_dir, stream);
    const std::string target = data_dir + "/" + link_text(link);
    if (::rmdir(target.c_str()) != 0 && errno != ENOENT) continue;
    // Without the link, nobody would find files that a power failure brings back.
    if (sync_names_in(std::filesystem::path(target).parent_path()) == 0) ::unlink(link.c_str());
  }
}

}  // namespace sluice::storage
