#include "tools/backup/part_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "tools/backup/packing.h"
#include "wire/checksum.h"

namespace sluice::tools::backup {

PartReader::PartReader(objects::Store& store, const Manifest::Part& part)
    : part_(part),
      path_(store.path_of(part.name())),
      is_remote_(store.is_remote()),
      object_(store.open(part.name())) {}

std::uint64_t PartReader::end() const { return std::min(object_->size_bytes(), part_.size_bytes); }

void PartReader::load() { load_range(0, part_.object_bytes()); }

void PartReader::load(std::span<const RecordPlace> places) {
  constexpr std::uint64_t kRequestBytes = 256u << 10;  // they take as long as a request
  for (auto first = places.begin(); first != places.end();) {
    auto last = first;
    while (last + 1 != places.end() && (last + 1)->offset - last->end() < kRequestBytes) ++last;
    load_range(first->offset, last->end());
    first = last + 1;
  }
}

void PartReader::load_range(std::uint64_t begin, std::uint64_t end) {
  end = std::min(end, object_->size_bytes());
  if (!is_remote_ || begin >= end) return;
  Loaded range{std::make_unique_for_overwrite<std::byte[]>(end - begin), end - begin};
  const auto fetch = [&] {
    object_->read({range.bytes.get(), range.size_bytes}, begin);
    return true;
  };
  // Otherwise single reads find the place of the damage.
  if (unless_damaged(fetch)) loaded_[begin] = std::move(range);
}

void PartReader::read(std::span<std::byte> bytes, std::uint64_t offset) {
  if (const auto later = loaded_.upper_bound(offset); later != loaded_.begin()) {
    const auto& [begin, range] = *std::prev(later);
    if (offset - begin + bytes.size() <= range.size_bytes) {
      std::copy_n(range.bytes.get() + (offset - begin), bytes.size(), bytes.begin());
      return;
    }
  }
  object_->read(bytes, offset);
}

std::optional<std::vector<RecordPlace>> PartReader::contents() {
  if (part_.records == 0 || part_.object_bytes() > object_->size_bytes()) return std::nullopt;
  std::vector<RecordPlace> places(part_.records);
  const auto bytes = std::as_writable_bytes(std::span(places));
  const auto is_intact = unless_damaged([&] {
    read(bytes, part_.size_bytes);
    return checksum(bytes) == part_.contents_checksum;
  });
  return is_intact.value_or(false) ? std::optional(std::move(places)) : std::nullopt;
}

std::expected<Record, std::string> PartReader::record_at(std::uint64_t offset) {
  return unless_damaged([&] {
    bytes_.assign(kRecordHeaderBytes, std::byte{});
    read(bytes_, offset);
    bytes_.resize(record_size(bytes_).value_or(kRecordHeaderBytes));
    read(std::span(bytes_).subspan(kRecordHeaderBytes), offset + kRecordHeaderBytes);
    Result<Record> record = decode_record(bytes_);
    is_unpacked_ = record && record->kind == Record::Kind::kPacked;
    if (is_unpacked_) record = unpack_record(*record, unpacked_);
    if (record) return *record;
    throw Failure(
        fmt::format("{} is damaged at byte {} ({})", path_, offset, code_name(record.error())));
  });
}

std::uint64_t PartReader::skip_damage(std::uint64_t offset) {
  constexpr std::uint64_t kStepBytes = 4096;
  // Usually the header is intact. Then no entry that looks like a record is mistaken for one.
  const std::uint64_t claimed = offset + bytes_.size();
  if (claimed == end() || (claimed < end() && record_at(claimed))) return claimed;
  for (std::uint64_t from = offset + 1; from + kRecordHeaderBytes <= end(); from += kStepBytes) {
    Bytes window(std::min<std::uint64_t>(kStepBytes + kRecordHeaderBytes - 1, end() - from));
    const auto fill = [&] {
      read(window, from);
      return true;
    };
    if (!unless_damaged(fill)) continue;  // a bad sector
    for (std::size_t at = 0; at + kRecordHeaderBytes <= window.size(); ++at) {
      if (record_size(std::span(window).subspan(at)) && record_at(from + at)) return from + at;
    }
  }
  return end();
}

std::uint64_t PartReader::find_last() {
  Bytes header(kRecordHeaderBytes);
  for (std::uint64_t last = 0;;) {
    read(header, last);
    const Result<std::size_t> size = record_size(header);
    if (!size || last + *size >= part_.size_bytes) return last;
    last += *size;
  }
}

PartQueue::PartQueue(objects::Store& store, std::vector<Manifest::Part> parts,
                     std::set<GroupId> only)
    : store_(store), parts_(std::move(parts)), only_(std::move(only)) {}

OpenPart PartQueue::next() {
  constexpr std::size_t kAheadPartsMax = 16;
  constexpr std::uint64_t kAheadBytesMax = 128u << 20;
  if (!store_.is_remote()) return open(parts_.at(taken_++));
  while (taken_ + ahead_.size() < parts_.size() && ahead_.size() < kAheadPartsMax &&
         ahead_bytes_ < kAheadBytesMax) {
    const Manifest::Part& part = parts_[taken_ + ahead_.size()];
    ahead_.push_back(std::async(std::launch::async, [this, &part] { return open(part); }));
    ahead_bytes_ += part.size_bytes;
  }
  std::future<OpenPart> first = std::move(ahead_.at(0));
  ahead_.pop_front();
  ahead_bytes_ -= parts_[taken_++].size_bytes;
  return first.get();
}

OpenPart PartQueue::open(const Manifest::Part& part) const {
  auto reader = unless_damaged([&] { return std::make_unique<PartReader>(store_, part); });
  if (!reader) return {.problem = reader.error()};
  OpenPart opened{.reader = *std::move(reader)};
  if (!only_.empty()) opened.wanted = opened.reader->contents();
  if (!opened.wanted) {
    opened.reader->load();
    return opened;
  }
  std::erase_if(*opened.wanted, [&](const RecordPlace& place) {
    // In a joined part, the end of a run can also stand before a log that is taken anew.
    const bool ends_run = (part.run_end_ns != 0U && place.end() == part.size_bytes) ||
                          (place.group == 0 && place.size_bytes < 2 * kRecordHeaderBytes);
    return !ends_run && !only_.contains(GroupId(place.group));
  });
  opened.reader->load(*opened.wanted);
  return opened;
}

}  // namespace sluice::tools::backup
