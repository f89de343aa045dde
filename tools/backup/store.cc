#include "tools/backup/store.h"

#include <algorithm>
#include <random>
#include <set>
#include <utility>

#include "engine/io/clock.h"
#include "tools/backup/index.h"
#include "tools/backup/packing.h"
#include "tools/backup/part_reader.h"
#include "tools/cli/errors.h"
#include "wire/checksum.h"

namespace sluice::tools::backup {
namespace {

/// Several parts of a bucket are in memory at once.
constexpr std::uint64_t kRemotePartBytesMax = 32u << 20;

/// True if it has nothing but what a first run writes before its manifest.
bool is_new(Store& store) {
  constexpr std::size_t kOwnObjectsMax = 1000;
  const objects::Listing all = store.list(kOwnObjectsMax);
  return all.size() < kOwnObjectsMax && std::ranges::all_of(
                                            all,
                                            [](const auto& object) {
                                              return objects::is_own_name(object.first) ||
                                                     object.first == "manifest.new";
                                            });
}

}  // namespace

std::uint64_t new_ticket() {
  std::random_device random;
  return std::uniform_int_distribution<std::uint64_t>(1)(random);
}

void Uploads::add(std::unique_ptr<objects::Writer> object) {
  constexpr std::size_t kRunningMax = 4;
  wait_until_left(kRunningMax - 1);
  running_.push_back(std::async(std::launch::async, [own = std::move(object)] { own->finish(); }));
}

void Uploads::wait_until_left(std::size_t count) {
  for (; running_.size() > count; running_.pop_front()) running_.front().get();
}

PartWriter::PartWriter(Store& store, Manifest& manifest, bool packs)
    : store_(store),
      manifest_(manifest),
      packs_(packs),
      part_{.file = manifest.last_file + 1, .ticket = store.is_remote() ? new_ticket() : 0},
      object_(store.create(part_.name())) {}

std::uint64_t PartWriter::add(const Record& record) {
  manifest_.is_format_6 |= needs_group_config(record);
  Bytes bytes = encode_record(record);
  if (packs_ && record.kind != Record::Kind::kEnd) {
    if (auto packed = pack_record(bytes)) {
      bytes = *std::move(packed);
      manifest_.has_packed = true;
    }
  }
  constexpr std::size_t kWriteBytesMin = 256u << 10;
  const std::size_t size_bytes = bytes.size();
  contents_.push_back({part_.size_bytes, record.group.value(),
                       static_cast<std::uint32_t>(size_bytes), chained(0, bytes)});
  if (manifest_.archive != 0) {
    if (const auto item = item_of(record, part_.file, contents_.back())) items_.push_back(*item);
  }
  run_end_ns_ = record.kind == Record::Kind::kEnd ? record.number : 0;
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
  object_->append(unwritten_);
  unwritten_.clear();
}

void PartWriter::finish(Uploads& uploads) {
  manifest_.is_format_6 |= store_.is_remote() || store_.is_encrypted() || manifest_.archive != 0;
  if (manifest_.is_format_6) {
    const auto contents = std::as_bytes(std::span(contents_));
    unwritten_.append_range(contents);
    part_.records = contents_.size();
    part_.run_end_ns = run_end_ns_;
    part_.contents_checksum = checksum(contents);
  }
  write();
  if (store_.is_remote()) {
    uploads.add(std::move(object_));
  } else {
    object_->finish();
    const auto damage = find_damage_in(store_, {&part_, 1}, [](std::uint64_t) {});
    if (!damage.empty()) throw Failure(damage.front());
  }
  manifest_.parts.push_back(part_);
  manifest_.last_file = part_.file;
  manifest_.new_items.append_range(items_);
}

StoreWriter::StoreWriter(Store& store, const PartOptions& options) : store_(store) {
  set_options(options);
  // Nothing may be written among the files of somebody else.
  if (!is_new(store) && !store.list(Store::kAll).contains("manifest"))
    throw Failure(store.location() + " is neither empty nor a backup: name another directory");
  lock_ = store.begin_writing();
  if (is_new(store)) {
    if (store.is_encrypted() || !store.get("key")) return;
    throw Failure(store.location() + " is encrypted: give --archive-key-file, or empty it");
  }
  manifest_ = read_manifest(store);
  manifest_.hold.reset();  // the lock keeps other expiries away
  if (options.is_archive == (manifest_.archive != 0)) return;
  throw Failure(store.location() +
                (options.is_archive
                     ? " has a backup: give the archive a prefix of its own"
                     : " is an archive, and only the nodes of its cluster write it"));
}

void StoreWriter::set_options(const PartOptions& options) {
  options_ = options;
  if (store_.is_remote()) options_.part_bytes = std::min(options.part_bytes, kRemotePartBytesMax);
}

void StoreWriter::add(const Record& record) try {
  if (!part_) part_.emplace(store_, manifest_, options_.packs);
  const bool ends = record.kind == Record::Kind::kEnd;
  added_bytes_ += part_->add(ends && manifest_.is_checked ? add_verdict(record) : record);
  if (ends) manifest_.whole_parts = manifest_.parts.size() + 1;
  if (!ends && part_->size_bytes() < options_.part_bytes) return;
  finish_part();
  if (ends || !store_.is_remote() ||
      std::chrono::steady_clock::now() - published_ >=
          std::chrono::nanoseconds(options_.manifest_pause_ns))
    write_manifest();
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

void StoreWriter::finish_part() {
  part_->finish(uploads_);
  part_.reset();
  has_new_parts_ = true;
}

void StoreWriter::close_part() try {
  if (part_) finish_part();
  if (has_new_parts_) write_manifest();
} catch (const Failure& why) {
  throw StoreFailure(why.what());
}

bool StoreWriter::is_retained(const Manifest::Retired& part) const {
  const std::uint64_t now_ns = io::clock_ns(CLOCK_REALTIME);
  return now_ns - std::min(now_ns, part.time_ns) < options_.delete_delay_ns;
}

bool StoreWriter::delete_unnamed_parts() const {
  // A write that has failed here may have succeeded there.
  Manifest published = read_manifest(store_);
  published.hold.reset();
  std::set<std::string> unnamed;
  for (const auto& [name, size_bytes] : store_.list(Store::kAll)) {
    // In a bucket, a later part can be that of a run whose manifest is still to come.
    const std::optional<std::uint64_t> file = file_of_part(name);
    if (file && (!store_.is_remote() || *file <= published.last_file)) unnamed.insert(name);
  }
  const auto spare = [&](const Manifest& manifest) {
    for (const Manifest::Part& part : manifest.parts) unnamed.erase(part.name());
    for (const IndexFile& index : manifest.indexes) unnamed.erase(index.name());
  };
  spare(published);
  for (const Manifest::Retired& part : published.retired) {
    if (!store_.is_remote() || !is_retained(part)) continue;
    unnamed.erase(part.name);
    for (auto at = unnamed.upper_bound(part.name);
         at != unnamed.end() && file_of_part(*at) <= part.last_file;)
      at = at->ends_with(".part") ? unnamed.erase(at) : std::next(at);
  }
  if (unnamed.empty()) return true;
  if (const std::optional<Manifest> copy = read_manifest_copy(store_)) spare(*copy);
  return unnamed.empty() || store_.remove(std::vector(unnamed.begin(), unnamed.end()));
}

void StoreWriter::replace_manifest(Manifest manifest) {
  std::erase_if(manifest.retired, [this](const auto& part) { return !is_retained(part); });
  std::set<std::uint64_t> files;
  for (const Manifest::Part& part : manifest.parts) files.insert(part.file);
  std::uint64_t last_file = 0;  // that it has retired
  for (const Manifest::Part& part : manifest_.parts) {
    if (!store_.is_remote() || files.contains(part.file)) continue;
    // Each run of an archive leaves a part and an index.
    if (last_file == 0 || part.file < last_file || part.file > last_file + 2)
      manifest.retired.push_back({part.name(), io::clock_ns(CLOCK_REALTIME)});
    manifest.retired.back().last_file = last_file = part.file;
  }
  if (manifest.indexes.size() != manifest_.indexes.size()) newest_items_.clear();
  manifest_ = std::move(manifest);
  write_manifest();
}

void StoreWriter::check_indexes() {
  if (!repair_indexes(store_, manifest_)) return;
  newest_items_.clear();
  write_manifest();
}

void StoreWriter::write_manifest() {
  uploads_.wait();
  const auto index = [this] {
    if (!manifest_.new_items.empty()) write_index(store_, manifest_, newest_items_);
    return true;
  };
  if (const auto written = unless_damaged(index); !written) {
    newest_items_.clear();
    if (!repair_indexes(store_, manifest_)) throw Failure(written.error());
    index();
  }
  // A bucket's version follows from the bytes, so they must never come again.
  if (store_.is_remote()) manifest_.ticket = new_ticket();
  const std::string text = encode_manifest(manifest_);
  manifest_.version = store_.put("manifest", text, {.replaces = manifest_.version});
  if (options_.on_manifest) options_.on_manifest(manifest_);
  store_.put("manifest.copy", text, {});
  has_new_parts_ = false;
  published_ = std::chrono::steady_clock::now();
}

}  // namespace sluice::tools::backup
