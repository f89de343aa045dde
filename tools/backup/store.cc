#include "tools/backup/store.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/progress.h"
#include "tools/cli/text.h"

namespace sluice::tools::backup {
namespace {

std::string part_path(const std::string& directory, std::size_t position) {
  return fmt::format("{}/{:08}.part", directory, position + 1);
}

void read_part(const std::string& path, const Manifest::Part& wanted,
               const std::function<void(const Record&)>& visit) {
  const File file(path, O_RDONLY);
  Manifest::Part found;
  for (Bytes bytes; found.size_bytes < wanted.size_bytes; found.size_bytes += bytes.size()) {
    bytes.resize(kRecordHeaderBytes);
    file.read(bytes, found.size_bytes);
    bytes.resize(record_size(bytes).value_or(kRecordHeaderBytes));
    file.read(std::span(bytes).subspan(kRecordHeaderBytes), found.size_bytes + kRecordHeaderBytes);
    const Result<Record> record = decode_record(bytes);
    if (!record)
      throw Failure(fmt::format("{} is damaged at byte {} ({})", path, found.size_bytes,
                                code_name(record.error())));
    found.checksum = chained(found.checksum, bytes);
    visit(*record);
  }
  if (found != wanted) throw Failure(path + " is not the part that the manifest names");
}

}  // namespace

Manifest read_manifest(const std::string& directory) {
  const std::string path = directory + "/manifest";
  const auto text = read_text_file(path);
  if (!text)
    throw Failure(
        fmt::format("{} is no backup: cannot read {}: {}", directory, path, std::strerror(errno)));
  Result<Manifest> manifest = decode_manifest(*text);
  if (manifest) return *std::move(manifest);
  throw Failure(path + (manifest.error() == Errc::kBadVersion
                            ? " needs a newer version of Sluice"
                            : " is damaged: put manifest.copy in its place"));
}

void read_records(const std::string& directory, const Manifest& manifest, const OnRecord& visit) {
  ProgressBar bar;
  std::uint64_t number = 0;
  bool more = true;
  for (std::size_t i = 0; i < manifest.whole_parts && more; ++i) {
    bar.show("parts read", i, manifest.whole_parts);
    read_part(part_path(directory, i), manifest.parts[i],
              [&](const Record& record) { more = more && visit(++number, record); });
  }
}

StoreWriter::StoreWriter(std::string directory, std::uint64_t part_bytes)
    : directory_(std::move(directory)), part_bytes_(part_bytes) {
  constexpr std::string_view kBeforeManifest[] = {"LOCK", "manifest.new"};
  make_directory(directory_);
  if (!is_unused(directory_, kBeforeManifest) && !std::filesystem::exists(directory_ + "/manifest"))
    throw Failure(directory_ + " is neither empty nor a backup: name another directory");
  lock_.emplace(directory_ + "/LOCK", O_RDWR | O_CREAT);
  if (!lock_->try_lock()) throw Failure("another backup writes into " + directory_);
  if (is_unused(directory_, kBeforeManifest)) return;
  manifest_ = read_manifest(directory_);
  for (std::size_t i = 0; i < manifest_.parts.size(); ++i) {
    std::error_code error;
    const std::string path = part_path(directory_, i);
    if (std::filesystem::file_size(path, error) != manifest_.parts[i].size_bytes)
      throw Failure(path + " is missing or damaged: bring it back, or begin a new directory");
  }
}

void StoreWriter::add(const Record& record) {
  if (!file_)
    file_.emplace(part_path(directory_, manifest_.parts.size()), O_WRONLY | O_CREAT | O_TRUNC);
  const Bytes bytes = encode_record(record);
  file_->write(bytes, part_.size_bytes);
  part_ = {part_.size_bytes + bytes.size(), chained(part_.checksum, bytes)};
  added_bytes_ += bytes.size();
  const bool ends = record.kind == Record::Kind::kEnd;
  if (ends) manifest_.whole_parts = manifest_.parts.size() + 1;
  if (ends || part_.size_bytes >= part_bytes_) close_part();
}

void StoreWriter::close_part() {
  if (!file_) return;
  file_->sync();
  file_.reset();
  File(directory_, O_RDONLY).sync();
  read_part(part_path(directory_, manifest_.parts.size()), part_, [](const Record&) {});
  manifest_.parts.push_back(std::exchange(part_, {}));
  write_manifest();
}

void StoreWriter::write_manifest() {
  const std::string text = encode_manifest(manifest_);
  const std::string temporary = directory_ + "/manifest.new";
  for (const char* name : {"/manifest", "/manifest.copy"}) {
    const File file(temporary, O_WRONLY | O_CREAT | O_TRUNC);
    file.write(as_bytes(text), 0);
    file.sync();
    std::filesystem::rename(temporary, directory_ + name);
    File(directory_, O_RDONLY).sync();
  }
}

}  // namespace sluice::tools::backup
