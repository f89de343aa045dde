#include "engine/storage/admission_file.h"

#include <cerrno>
#include <cstring>

#include "engine/io/blocking.h"
#include "engine/storage/small_file.h"
#include "wire/checksum.h"

namespace sluice::storage {
namespace {

/// The file consists of 64-bit words: these, then two for each run, four for each peer, and the
/// checksum of all of them.
enum AdmissionWord : std::uint8_t {
  kAdmissionMagicAt,
  kIdentityAt,
  kFoundedAt,
  kFlagsAt,
  kCountMinAt,
  kRunCountAt,
  kPeerCountAt,
  kAdmissionHeadWords
};
constexpr std::uint64_t kAdmissionMagic = 0x1'44554C53;  // "SLUD", version 1
constexpr std::uint64_t kFoundsFlag = 1, kRolledBackFlag = 4, kLossFlag = 8;

}  // namespace

std::vector<std::byte> encode_admission(const AdmissionRecord& record) {
  const std::uint64_t flags = (record.founds ? kFoundsFlag : 0) |
                              (record.rolled_back ? kRolledBackFlag : 0) |
                              (record.may_have_lost ? kLossFlag : 0);
  std::vector<std::uint64_t> words = {
      kAdmissionMagic,  record.identity,    record.founded_ms,      flags,
      record.count_min, record.runs.size(), record.witnessed.size()};
  for (const auto& run : record.runs) words.insert(words.end(), {run.nonce, run.last_count});
  for (const auto& [node, seen] : record.witnessed) {
    words.insert(words.end(), {node.value(), seen.count, seen.nonce, seen.directory});
  }
  words.push_back(checksum(std::as_bytes(std::span(words))));
  const auto bytes = std::as_bytes(std::span(words));
  return {bytes.begin(), bytes.end()};
}

std::optional<AdmissionRecord> decode_admission(std::span<const std::byte> bytes) {
  std::vector<std::uint64_t> words(bytes.size() / 8);
  if (bytes.size() % 8 != 0 || words.size() <= kAdmissionHeadWords) return std::nullopt;
  std::memcpy(words.data(), bytes.data(), bytes.size());
  const std::uint64_t runs = words[kRunCountAt], peers = words[kPeerCountAt];
  if (words[kAdmissionMagicAt] != kAdmissionMagic || runs > words.size() || peers > words.size() ||
      kAdmissionHeadWords + 2 * runs + 4 * peers + 1 != words.size() ||
      words.back() != checksum(bytes.first(bytes.size() - 8))) {
    return std::nullopt;
  }
  const auto has = [&](std::uint64_t flag) { return (words[kFlagsAt] & flag) != 0; };
  AdmissionRecord record{.identity = words[kIdentityAt],
                         .founded_ms = words[kFoundedAt],
                         .founds = has(kFoundsFlag),
                         .rolled_back = has(kRolledBackFlag),
                         .may_have_lost = has(kLossFlag),
                         .count_min = words[kCountMinAt]};
  std::size_t at = kAdmissionHeadWords;
  for (; record.runs.size() < runs; at += 2) record.runs.push_back({words[at], words[at + 1]});
  for (; at + 1 < words.size(); at += 4) {
    const NodeId node(static_cast<std::uint32_t>(words[at]));
    record.witnessed[node] = {words[at + 1], words[at + 2], words[at + 3]};
  }
  return record;
}

std::optional<AdmissionRecord> read_admission(io::Io& io, const std::string& data_dir) {
  const std::string path = data_dir + "/" + kAdmissionFileName;
  if (int error = 0; !io.file_size(path.c_str(), error) && error == ENOENT) {
    return AdmissionRecord{.founded_ms = AdmissionRecord::kLongAgo};
  }
  auto record = decode_admission(read_small_file(io, path));
  if (!record) record = decode_admission(read_small_file(io, path));  // a read can fail once
  return record;
}

std::int32_t write_admission(io::Io& io, const std::string& data_dir,
                             const AdmissionRecord& record) {
  const auto result =
      replace_file(io, data_dir + "/" + kAdmissionFileName, encode_admission(record));
  return result < 0 ? result : io::sync_directory(io, data_dir);
}

}  // namespace sluice::storage
