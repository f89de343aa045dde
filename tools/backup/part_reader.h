// Reads the records of parts. From a bucket, it fetches the next parts while one is in use.
#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/backup/format.h"
#include "tools/objects/store.h"

namespace sluice::tools::backup {

/// Returns the result of `read`, or the sentence about the damage that it has met.
template <class Read>
[[nodiscard]] auto unless_damaged(const Read& read)
    -> std::expected<decltype(read()), std::string> try {
  return read();
} catch (const objects::StoreFailure&) {
  throw;
} catch (const objects::WrongKey&) {
  throw;
} catch (const Failure& why) {
  return std::unexpected(why.what());
}

class PartReader {
 public:
  /// Throws Failure.
  PartReader(objects::Store& store, const Manifest::Part& part);

  [[nodiscard]] const std::string& path() const { return path_; }
  /// Where the records end, or the object if that is shorter.
  [[nodiscard]] std::uint64_t end() const;

  /// Fetches the whole part from a bucket, so that later reads need no request.
  void load();
  /// The same for these records.
  void load(std::span<const RecordPlace> places);

  /// Returns nothing if the part has no table of contents, or a damaged one.
  [[nodiscard]] std::optional<std::vector<RecordPlace>> contents();
  /// The record is valid until the next call. The error is a sentence.
  [[nodiscard]] std::expected<Record, std::string> record_at(std::uint64_t offset);
  /// Of the last record_at(), with the size that its header claims.
  [[nodiscard]] const Bytes& bytes() const { return bytes_; }
  /// Returns the memory of the last intact record, which stays valid as long as the result.
  [[nodiscard]] Bytes take_memory() { return std::exchange(is_unpacked_ ? unpacked_ : bytes_, {}); }
  /// Returns the offset of the first intact record after the bad one that was just read, or end().
  [[nodiscard]] std::uint64_t skip_damage(std::uint64_t offset);
  /// Returns the offset of the last record, as the headers tell it. Throws Failure.
  [[nodiscard]] std::uint64_t find_last();

 private:
  struct Loaded {
    std::unique_ptr<std::byte[]> bytes;
    std::size_t size_bytes = 0;
  };

  void load_range(std::uint64_t begin, std::uint64_t end);
  void read(std::span<std::byte> bytes, std::uint64_t offset);

  const Manifest::Part part_;
  const std::string path_;
  const bool is_remote_;
  const std::unique_ptr<objects::Reader> object_;
  std::map<std::uint64_t, Loaded> loaded_;  // by offset
  Bytes bytes_, unpacked_;
  bool is_unpacked_ = false;
};

struct OpenPart {
  std::unique_ptr<PartReader> reader{};  // nullptr: it is missing
  std::string problem{};                 // then
  /// The records of the wanted groups, and the end of a run. Nothing: read all.
  std::optional<std::vector<RecordPlace>> wanted{};
};

/// Opens parts in their order.
class PartQueue {
 public:
  /// `only`: the wanted groups; empty: all.
  PartQueue(objects::Store& store, std::vector<Manifest::Part> parts, std::set<GroupId> only = {});

  /// Precondition: a part is left. Throws StoreFailure.
  [[nodiscard]] OpenPart next();

 private:
  [[nodiscard]] OpenPart open(const Manifest::Part& part) const;

  objects::Store& store_;
  const std::vector<Manifest::Part> parts_;
  const std::set<GroupId> only_;
  std::size_t taken_ = 0;
  std::uint64_t ahead_bytes_ = 0;
  std::deque<std::future<OpenPart>> ahead_;  // their threads use the members above
};

}  // namespace sluice::tools::backup
