#include "tools/backup/store.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <expected>
#include <filesystem>
#include <utility>

#include "tools/backup/packing.h"
#include "tools/cli/errors.h"
#include "tools/cli/files.h"
#include "tools/cli/progress.h"
#include "tools/cli/sizes.h"
#include "tools/system/atomic_file.h"

namespace sluice::tools::backup {
namespace {

std::string part_name(std::uint64_t file) { return fmt::format("{:08}.part", file); }

std::string part_path(const std::string& directory, const Manifest::Part& part) {
  return directory + "/" + part_name(part.file);
}

std::string wrong_part_text(const std::string& path) {
  return path + " is not the part that the manifest names";
}

class PartReader {
 public:
  explicit PartReader(const std::string& path) : path_(path), file_(path, O_RDONLY) {}

  /// The record is valid until the next call. The error is a sentence.
  [[nodiscard]] std::expected<Record, std::string> record_at(std::uint64_t offset) try {
    bytes_.assign(kRecordHeaderBytes, std::byte{});
    file_.read(bytes_, offset);
    bytes_.resize(record_size(bytes_).value_or(kRecordHeaderBytes));
    file_.read(std::span(bytes_).subspan(kRecordHeaderBytes), offset + kRecordHeaderBytes);
    Result<Record> record = decode_record(bytes_);
    if (record && record->kind == Record::Kind::kPacked) record = unpack_record(*record, unpacked_);
    if (record) return *record;
    return std::unexpected(
        fmt::format("{} is damaged at byte {} ({})", path_, offset, code_name(record.error())));
  } catch (const Failure& why) {
    return std::unexpected(why.what());
  }
  /// Of the last record_at(), with the size that its header claims.
  [[nodiscard]] const Bytes& bytes() const { return bytes_; }

  /// Returns the offset of the first intact record after the bad one that was just read, or `end`.
  [[nodiscard]] std::uint64_t skip_damage(std::uint64_t offset, std::uint64_t end) {
    // Usually the header is intact. Then no entry that looks like a record is mistaken for one.
    const std::uint64_t claimed = offset + bytes_.size();
    if (claimed == end || (claimed < end && record_at(claimed))) return claimed;
    for (std::uint64_t from = offset + 1; from + kRecordHeaderBytes <= end; from += kStepBytes) {
      Bytes window(std::min<std::uint64_t>(kStepBytes + kRecordHeaderBytes - 1, end - from));
      try {
        file_.read(window, from);
      } catch (const Failure&) {
        continue;  // a bad sector
      }
      for (std::size_t at = 0; at + kRecordHeaderBytes <= window.size(); ++at) {
        if (record_size(std::span(window).subspan(at)) && record_at(from + at)) return from + at;
      }
    }
    return end;
  }

 private:
  static constexpr std::uint64_t kStepBytes = 4096;

  const std::string path_;
  const File file_;
  Bytes bytes_, unpacked_;
};

/// `visit` gets offsets in the part. Returns false if it is another part than the wanted one.
[[nodiscard]] bool read_part(const std::string& path, const Manifest::Part& wanted,
                             const OnRecord& visit, const OnDamage& on_damage) {
  std::optional<PartReader> reader;
  try {
    reader.emplace(path);
  } catch (const Failure& why) {
    on_damage(why.what());
    return true;
  }
  std::error_code error;
  const std::uint64_t end =
      std::min<std::uint64_t>(std::filesystem::file_size(path, error), wanted.size_bytes);
  Manifest::Part found{.file = wanted.file};
  bool is_damaged = false;
  do {
    if (const auto record = reader->record_at(found.size_bytes)) {
      visit(found.size_bytes, *record);
      found.size_bytes += reader->bytes().size();
      found.checksum = chained(found.checksum, reader->bytes());
    } else {
      is_damaged = true;
      on_damage(record.error());
      found.size_bytes = reader->skip_damage(found.size_bytes, end);
    }
  } while (found.size_bytes < end);
  if (is_damaged && end < wanted.size_bytes && end > 0)
    on_damage(fmt::format("{} has {} of its {} bytes", path, end, wanted.size_bytes));
  return is_damaged || found == wanted;
}

std::shared_ptr<const void> hold_parts(const std::string& directory) try {
  auto file = std::make_shared<const File>(directory, O_RDONLY);
  file->lock_shared();
  return file;
} catch (const Failure&) {
  return nullptr;  // reading the manifest tells what is wrong
}

}  // namespace

Manifest read_manifest(const std::string& directory) {
  auto hold = hold_parts(directory);
  const std::string path = directory + "/manifest";
  const auto text = read_text_file(path);
  if (!text)
    throw Failure(
        fmt::format("{} is no backup: cannot read {}: {}", directory, path, std::strerror(errno)));
  Result<Manifest> manifest = decode_manifest(*text);
  if (manifest) {
    manifest->hold = std::move(hold);
    return *std::move(manifest);
  }
  throw Failure(path + (manifest.error() == Errc::kBadVersion
                            ? " needs a newer version of Sluice"
                            : " is damaged: put manifest.copy in its place"));
}

void read_records(const std::string& directory, const Manifest& manifest, const PartRange& parts,
                  const OnRecord& visit, const OnDamage& on_damage) {
  ProgressBar bar;
  const std::uint64_t total_bytes = size_of_parts(manifest, parts.end);
  std::uint64_t first = 1;
  for (std::size_t i = 0; i < parts.end; first += manifest.parts[i++].size_bytes) {
    if (i < parts.begin) continue;
    const std::string path = part_path(directory, manifest.parts[i]);
    const auto numbered = [&](std::uint64_t offset, const Record& record) {
      bar.show("bytes read", first - 1 + offset, total_bytes);
      if (record.kind != Record::Kind::kEnd || i >= manifest.oldest_part)
        visit(first + offset, record);
    };
    if (parts.wrong.contains(i)) {
      on_damage(wrong_part_text(path));
      continue;
    }
    try {
      if (read_part(path, manifest.parts[i], numbered, on_damage)) continue;
    } catch (const Failure&) {
      // The visitor may have refused a record because this is the wrong part.
      const auto ignore = [](const auto&...) {};
      if (read_part(path, manifest.parts[i], ignore, ignore)) throw;
    }
    throw WrongPart(wrong_part_text(path), i);
  }
}

Bytes read_content(const std::string& directory, const Manifest& manifest, std::uint64_t number) {
  std::uint64_t offset = number - 1;
  std::size_t position = 0;
  while (offset >= manifest.parts.at(position).size_bytes)
    offset -= manifest.parts[position++].size_bytes;
  PartReader reader(part_path(directory, manifest.parts[position]));
  const auto record = reader.record_at(offset);
  if (!record) throw Failure(record.error());
  return {record->bytes.begin(), record->bytes.end()};
}

std::optional<std::uint64_t> read_run_end(const std::string& directory,
                                          const Manifest::Part& part) {
  const std::string path = part_path(directory, part);
  const File file(path, O_RDONLY);
  Bytes header(kRecordHeaderBytes);
  std::uint64_t last = 0;
  for (;;) {
    file.read(header, last);
    const Result<std::size_t> size = record_size(header);
    if (!size || last + *size >= part.size_bytes) break;
    last += *size;
  }
  PartReader reader(path);
  const auto record = reader.record_at(last);
  if (!record) throw Failure(record.error());
  if (record->kind != Record::Kind::kEnd) return std::nullopt;
  return record->number;
}

std::vector<std::string> find_damage(const std::string& directory, const Manifest& manifest,
                                     std::size_t parts, const std::function<void()>& check) {
  ProgressBar bar;
  std::vector<std::string> found;
  const std::uint64_t total_bytes = size_of_parts(manifest, parts);
  std::uint64_t done_bytes = 0;
  const auto visit = [&](std::uint64_t offset, const Record&) {
    bar.show("bytes verified", done_bytes + offset, total_bytes);
    check();
  };
  for (std::size_t i = 0; i < parts; done_bytes += manifest.parts[i++].size_bytes) {
    const std::string path = part_path(directory, manifest.parts[i]);
    if (!read_part(path, manifest.parts[i], visit,
                   [&](const std::string& damage) { found.push_back(damage); }))
      found.push_back(wrong_part_text(path));
  }
  return found;
}

std::vector<std::string> find_wrong_sizes(const std::string& directory, const Manifest& manifest) {
  std::vector<std::string> found;
  for (std::size_t i = 0; i < manifest.parts.size(); ++i) {
    std::error_code error;
    const std::string path = part_path(directory, manifest.parts[i]);
    if (std::filesystem::file_size(path, error) != manifest.parts[i].size_bytes)
      found.push_back(path + " is missing or damaged");
  }
  return found;
}

std::optional<std::string> find_damaged_copy(const std::string& directory) {
  const std::string path = directory + "/manifest.copy";
  if (const auto text = read_text_file(path); text && decode_manifest(*text)) return std::nullopt;
  return path + " is missing or damaged: the next run writes it again";
}

PartWriter::PartWriter(const std::string& directory, Manifest& manifest, bool packs)
    : directory_(directory),
      manifest_(manifest),
      packs_(packs),
      part_{.file = manifest.last_file + 1},
      file_(part_path(directory, part_), O_WRONLY | O_CREAT | O_TRUNC) {}

std::uint64_t PartWriter::add(const Record& record) {
  manifest_.has_group_config |= needs_group_config(record);
  Bytes bytes = encode_record(record);
  if (packs_ && record.kind != Record::Kind::kEnd) {
    if (auto packed = pack_record(bytes)) {
      bytes = *std::move(packed);
      manifest_.has_packed = true;
    }
  }
  constexpr std::size_t kWriteBytesMin = 256u << 10;
  const std::size_t size_bytes = bytes.size();
  part_.size_bytes += size_bytes;
  part_.checksum = chained(part_.checksum, bytes);
  if (unwritten_.empty() && size_bytes >= kWriteBytesMin) {
    unwritten_ = std::move(bytes);
  } else {
    unwritten_.insert(unwritten_.end(), bytes.begin(), bytes.end());
  }
  if (unwritten_.size() >= kWriteBytesMin) write();
  return size_bytes;
}

void PartWriter::write() {
  file_.write(unwritten_, part_.size_bytes - unwritten_.size());
  file_.begin_sync();
  unwritten_.clear();
}

void PartWriter::finish() {
  write();
  file_.sync();
  File(directory_, O_RDONLY).sync();
  const std::string path = part_path(directory_, part_);
  if (!read_part(
          path, part_, [](std::uint64_t, const Record&) {},
          [](const std::string& damage) { throw Failure(damage); }))
    throw Failure(wrong_part_text(path));
  manifest_.parts.push_back(part_);
  manifest_.last_file = part_.file;
}

StoreWriter::StoreWriter(std::string directory, const PartOptions& options)
    : directory_(std::move(directory)), options_(options) {
  constexpr std::string_view kBeforeManifest[] = {"LOCK", "manifest.new"};
  make_directory(directory_);
  if (!is_unused(directory_, kBeforeManifest) && !std::filesystem::exists(directory_ + "/manifest"))
    throw Failure(directory_ + " is neither empty nor a backup: name another directory");
  lock_.emplace(directory_ + "/LOCK", O_RDWR | O_CREAT);
  if (!lock_->try_lock()) throw StoreFailure("another backup writes into " + directory_);
  if (is_unused(directory_, kBeforeManifest)) return;
  manifest_ = read_manifest(directory_);
  manifest_.hold.reset();  // the lock keeps other expiries away
}

void StoreWriter::add(const Record& record) try {
  if (!part_) part_.emplace(directory_, manifest_, options_.packs);
  const bool ends = record.kind == Record::Kind::kEnd;
  added_bytes_ += part_->add(ends && manifest_.is_checked ? add_verdict(record) : record);
  if (ends) manifest_.whole_parts = manifest_.parts.size() + 1;
  if (ends || part_->size_bytes() >= options_.part_bytes) close_part();
} catch (const Failure& why) {
  throw StoreFailure(why.what());
}

Record StoreWriter::add_verdict(Record end) {
  end.size_bytes = 1;
  for (const GroupId group : manifest_.torn) {
    // A mark would bring a deleted group back.
    if (!manifest_.logs.contains(group)) continue;
    added_bytes_ += part_->add(torn_mark(group, end.number));
    ++end.size_bytes;
  }
  return end;
}

void StoreWriter::close_part() try {
  if (!part_) return;
  part_->finish();
  part_.reset();
  write_manifest();
} catch (const Failure& why) {
  throw StoreFailure(why.what());
}

bool StoreWriter::delete_unnamed_parts() const {
  std::set<std::filesystem::path> unnamed;
  for (const auto& entry : std::filesystem::directory_iterator(directory_)) {
    const std::filesystem::path name = entry.path().filename();
    const auto file = parse_number(name.stem().string());
    if (file && name == part_name(*file)) unnamed.insert(name);
  }
  const auto spare = [&](const Manifest& manifest) {
    for (const Manifest::Part& part : manifest.parts) unnamed.erase(part_name(part.file));
  };
  spare(read_manifest(directory_));
  if (const auto copy = decode_manifest(read_text_file(directory_ + "/manifest.copy").value_or("")))
    spare(*copy);
  if (unnamed.empty()) return true;
  // A reader that comes later finds the present manifest, so the lock need not last.
  if (!File(directory_, O_RDONLY).try_lock()) return false;
  File(directory_, O_RDONLY).sync();  // a killed process may have left the manifests unsynced
  for (const std::filesystem::path& name : unnamed) {
    const std::string path = directory_ / name;
    if (::unlink(path.c_str()) != 0)
      throw Failure(fmt::format("cannot delete {}: {}", path, std::strerror(errno)));
  }
  return true;
}

void StoreWriter::write_manifest() try {
  const std::string text = encode_manifest(manifest_);
  for (const char* name : {"/manifest", "/manifest.copy"}) {
    system::AtomicFile file(directory_ + name, directory_ + "/manifest.new", 0640);
    file.write(text);
    file.publish();
  }
} catch (const std::runtime_error& why) {
  throw StoreFailure(why.what());
}

}  // namespace sluice::tools::backup
