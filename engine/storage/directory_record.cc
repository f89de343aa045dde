#include "engine/storage/directory_record.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "engine/config.h"
#include "engine/storage/plain_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

constexpr std::uint64_t kDirectoryMagic = 0x1'58554C53;  // "SLUX", version 1
constexpr std::size_t kDirectoryHeadWords = 5;
constexpr std::array kDirectoryCopies{"/directory.a", "/directory.b"};

int replace_record_copy(const std::string& path, std::span<const std::byte> bytes) {
  const std::string temporary = path + ".tmp";
  ::unlink(temporary.c_str());
  PlainFile file(temporary, PlainFile::Mode::kCreate);
  file.write(bytes);
  file.sync();
  int error = file.error();
  if (error == 0 && std::rename(temporary.c_str(), path.c_str()) != 0) error = errno;
  if (error != 0) ::unlink(temporary.c_str());
  return error;
}

}  // namespace

std::vector<std::byte> encode_directory_record(const DirectoryRecord& record) {
  std::vector<std::uint64_t> words{kDirectoryMagic, record.first.high, record.first.low,
                                   record.node.value(), record.number};
  for (const std::uint64_t mark : record.marks) words.push_back(mark);
  words.push_back(checksum(std::as_bytes(std::span(words))));
  const auto bytes = std::as_bytes(std::span(words));
  return {bytes.begin(), bytes.end()};
}

std::optional<DirectoryRecord> decode_directory_record(std::span<const std::byte> bytes) {
  std::vector<std::uint64_t> words(bytes.size() / 8);
  if (bytes.size() % 8 != 0 || words.size() <= kDirectoryHeadWords) return std::nullopt;
  std::memcpy(words.data(), bytes.data(), bytes.size());
  if (words[0] != kDirectoryMagic || words.back() != checksum(bytes.first(bytes.size() - 8)))
    return std::nullopt;
  const std::uint64_t node = words[3], number = words[4];
  std::vector<std::uint64_t> marks(words.begin() + kDirectoryHeadWords, words.end() - 1);
  const bool has_marks = number == 0 ? marks.size() < kDataDirsMax : marks.size() == 1;
  if (!std::in_range<std::uint32_t>(node) || number >= kDataDirsMax || !has_marks)
    return std::nullopt;
  return DirectoryRecord{.first = {words[1], words[2]},
                         .node = NodeId(static_cast<std::uint32_t>(node)),
                         .number = static_cast<std::uint32_t>(number),
                         .marks = std::move(marks)};
}

std::expected<std::optional<DirectoryRecord>, std::string> read_directory_record(
    const std::string& directory) {
  std::string problem;
  for (const char* const name : kDirectoryCopies) {
    std::array<std::byte, 4096> block{};
    PlainFile file(directory + name, PlainFile::Mode::kRead);
    const auto bytes = file.read(block);
    if (auto record = decode_directory_record(bytes)) return record;
    if (file.error() == ENOENT || file.error() == ENOTDIR) continue;
    problem = file.error() == 0 ? "damaged" : std::strerror(file.error());
  }
  if (problem.empty()) return std::nullopt;
  return std::unexpected("cannot read directory.a or directory.b in " + directory + ": " + problem);
}

int write_directory_record(const std::string& directory, const DirectoryRecord& record) {
  const std::vector<std::byte> bytes = encode_directory_record(record);
  for (const char* const name : kDirectoryCopies) {
    if (const int error = replace_record_copy(directory + name, bytes); error != 0) return error;
  }
  return sync_names_in(directory);
}

}  // namespace sluice::storage
