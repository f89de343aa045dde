#include "engine/storage/index_files.h"

#include <algorithm>
#include <cerrno>

#include "engine/io/blocking.h"
#include "engine/storage/file.h"
#include "engine/storage/small_file.h"
#include "segments/names.h"

namespace sluice::storage {
namespace {

/// Most fronts of summaries need no second read.
constexpr std::uint64_t kFirstReadBytes = 16u << 10;
/// No file that a node wrote here is longer.
constexpr std::uint64_t kIndexFileBytesMax = std::uint64_t{1} << 31;
/// A disk can return wrong bytes once, and the right ones at the next read.
constexpr int kIndexReadsMax = 3;

}  // namespace

std::string index_directory(const std::string& shard_directory) {
  return shard_directory + "/index";
}

std::set<Epoch> IndexFiles::summaries() { return list(segments::parse_summary_name); }

std::set<Epoch> IndexFiles::digests() { return list(segments::parse_digest_name); }

std::optional<segments::Summary> IndexFiles::summary(Epoch epoch) {
  if (!open(segments::summary_name(epoch))) return std::nullopt;
  for (int reads = 0; reads < kIndexReadsMax; ++reads) {
    auto found = segments::read_summary(front(segments::summary_front_bytes), options_, epoch);
    if (found) return std::move(*found);
  }
  return std::nullopt;
}

std::optional<segments::Digest> IndexFiles::digest(Epoch last) {
  if (!open(segments::digest_name(last))) return std::nullopt;
  auto found = segments::read_digest(front(segments::digest_front_bytes), options_, last);
  return found ? std::optional(std::move(*found)) : std::nullopt;
}

Result<std::vector<segments::GroupIndex::Run>> IndexFiles::runs(
    const segments::DigestTable& digest, GroupId group, const segments::GroupIndex::Entry& span) {
  const segments::DigestSlot* const slot = digest.find(group);
  if (slot == nullptr || !open(segments::digest_name(digest.last))) return fail(Errc::kIo);
  std::vector<std::byte> bytes;
  (void)append(bytes, slot->offset(), segments::slot_bytes(*slot));
  return segments::read_span(bytes, *slot, span);
}

Result<segments::RunBatches> IndexFiles::run(const segments::GroupIndex::Entry& folded) {
  Result<segments::RunBatches> batches = fail(Errc::kIo);
  if (folded.is_gap() || !open(segments::summary_name(folded.location.epoch))) return batches;
  for (int reads = 0; reads < kIndexReadsMax && !batches; ++reads) {
    std::vector<std::byte> bytes;
    (void)append(bytes, folded.location.offset, segments::run_bytes_max(folded.folded));
    batches = segments::read_run(bytes, folded);
  }
  return batches;
}

std::vector<std::byte> IndexFiles::read(const std::string& name) {
  std::vector<std::byte> bytes;
  if (!open(name) || !append(bytes, 0, file_bytes_)) return {};
  return bytes;
}

void IndexFiles::prepare() {
  int error = 0;
  (void)io_.make_directory(directory_.c_str(), error);
}

bool IndexFiles::write(const std::string& name, std::span<const std::byte> bytes) {
  close();
  return replace_file(io_, directory_ + "/" + name, bytes) >= 0;
}

std::int32_t IndexFiles::keep_only(const std::set<Epoch>& summaries, const std::set<Epoch>& digests,
                                   bool keeps_producers) {
  close();
  int error = 0;
  const auto names = io_.list_directory(directory_.c_str(), error);
  if (!names) return error == ENOENT || error == ENOTDIR ? 0 : -error;
  for (const std::string& name : *names) {
    const auto epoch = segments::parse_summary_name(name);
    const auto last = segments::parse_digest_name(name);
    const bool goes = (epoch && !summaries.contains(*epoch)) ||
                      (last && !digests.contains(*last)) || name.ends_with(".tmp") ||
                      (name == kProducersFileName && !keeps_producers);
    if (!goes) continue;
    const std::string path = directory_ + "/" + name;
    if (const int failed = remove_file(io_, path).wait(io_); failed != 0) return -failed;
  }
  return std::min(io::sync_directory(io_, directory_), 0);
}

std::set<Epoch> IndexFiles::list(std::optional<Epoch> (*parse_name)(std::string_view)) {
  std::set<Epoch> epochs;
  int error = 0;
  const auto names = io_.list_directory(directory_.c_str(), error);
  for (const std::string& name : names.value_or(std::vector<std::string>{})) {
    if (const auto epoch = parse_name(name)) epochs.insert(*epoch);
  }
  return epochs;
}

std::vector<std::byte> IndexFiles::front(std::uint64_t (*front_bytes)(Bytes)) {
  std::vector<std::byte> bytes;
  if (!append(bytes, 0, kFirstReadBytes)) return {};
  const std::uint64_t size = front_bytes(bytes);
  if (size > file_bytes_) return {};
  if (size > bytes.size() && !append(bytes, bytes.size(), size - bytes.size())) return {};
  return bytes;
}

bool IndexFiles::open(const std::string& name) {
  if (name == open_name_) return true;
  close();
  const std::string path = directory_ + "/" + name;
  int error = 0;
  const auto size = io_.file_size(path.c_str(), error);
  if (!size || *size >= kIndexFileBytesMax) return false;
  const auto handle = io::run_blocking(
      io_, [&](io::Completion& c) { io_.open(c, path.c_str(), {.read_only = true}); });
  if (handle < 0) return false;
  file_ = static_cast<io::Handle>(handle);
  file_bytes_ = *size;
  open_name_ = name;
  return true;
}

void IndexFiles::close() {
  if (file_ != io::Handle::kNone) io_.close(file_);
  file_ = io::Handle::kNone;
  open_name_.clear();
}

bool IndexFiles::append(std::vector<std::byte>& to, std::uint64_t offset,
                        std::uint64_t size_bytes) {
  std::size_t filled = to.size();
  to.resize(filled + std::min(size_bytes, file_bytes_ - std::min(file_bytes_, offset)));
  std::int32_t got = 1;
  while (filled < to.size() && got > 0) {
    got = io::run_blocking(
        io_, [&](io::Completion& c) { io_.read(c, file_, std::span(to).subspan(filled), offset); });
    const auto bytes = static_cast<std::size_t>(std::max(got, 0));
    filled += bytes;
    offset += bytes;
  }
  to.resize(filled);
  return got >= 0;
}

}  // namespace sluice::storage
