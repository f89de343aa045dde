#include "tools/backup/joining.h"

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/client/client.h"
#include "tools/cli/errors.h"

namespace sluice::tools::backup {
namespace {

/// Gathers records by their logs.
class Joiner {
 public:
  explicit Joiner(PartWriter& part) : part_(part) {}

  void take(const Record& record) {
    if (record.kind == Record::Kind::kEnd) {
      // The end of a whole and consistent run says nothing that the next one does not.
      const bool is_plain = record.size_bytes == 1 && record.bytes.empty();
      last_end_ = is_plain ? std::optional(record) : std::nullopt;
      if (is_plain) return;
      flush();
      part_.add(record);
      return;
    }
    std::vector<Kept>& kept = logs_[record.group];
    const auto has_batches = [](const Record& one, std::size_t size_bytes) {
      return one.kind == Record::Kind::kBatches && size_bytes != 0;
    };
    const bool continues =
        !kept.empty() && has_batches(record, record.bytes.size()) &&
        has_batches(kept.back().record, kept.back().bytes.size()) &&
        kept.back().bytes.size() + record.bytes.size() <= client::kCopiesBytesMax;
    if (!continues) kept.push_back({record, {}});
    kept.back().bytes.append_range(record.bytes);
    last_end_.reset();
  }

  void finish() {
    flush();
    if (!last_end_) return;
    last_end_->bytes = {};
    part_.add(*last_end_);
  }

 private:
  struct Kept {
    Record record;
    Bytes bytes;  // its own
  };

  void flush() {
    for (auto& [group, all] : std::exchange(logs_, {})) {
      for (Kept& kept : all) {
        kept.record.bytes = kept.bytes;
        part_.add(kept.record);
      }
    }
  }

  PartWriter& part_;
  std::map<GroupId, std::vector<Kept>> logs_;
  std::optional<Record> last_end_;  // if no record has followed it
};

}  // namespace

void join_small_parts(StoreWriter& store, std::uint64_t period_ns,
                      const std::function<void()>& check) {
  const Manifest& old = store.manifest();
  const std::uint64_t part_bytes = store.options().part_bytes;
  std::vector<std::uint64_t> periods(old.whole_parts + 1);  // in which the run of each part ended
  for (std::size_t i = old.whole_parts; i-- > 0;) {
    const std::uint64_t end_ns = old.parts[i].run_end_ns.value_or(0);
    periods[i] = end_ns != 0 ? end_ns / period_ns : periods[i + 1];
  }
  const std::size_t first = old.oldest_ns != 0 ? old.oldest_part + 1 : 0;
  const auto end_of_small = [&](std::size_t begin) {
    std::size_t end = begin;
    for (std::uint64_t sum = 0; begin >= first && end < old.whole_parts; ++end) {
      sum += old.parts[end].size_bytes;
      if (old.parts[end].size_bytes >= part_bytes / 4 || sum > part_bytes ||
          periods[end] != periods[begin] || periods[end] == periods[old.whole_parts - 1])
        break;
    }
    return end;
  };

  Manifest joined = old;
  joined.parts.clear();
  Uploads uploads;
  for (std::size_t begin = 0; begin < old.parts.size();) {
    const std::size_t end = end_of_small(begin);
    if (end < begin + 2) {
      joined.parts.push_back(old.parts[begin++]);
      continue;
    }
    PartWriter part(store.store(), joined, store.options().packs);
    Joiner joiner(part);
    read_records(
        store.store(), old, {begin, end},
        [&](std::uint64_t, const Record& record) {
          check();
          joiner.take(record);
        },
        [](const std::string& damage) { throw Failure(damage); });
    joiner.finish();
    part.finish(uploads);
    joined.whole_parts -= end - begin - 1;
    begin = end;
  }
  uploads.wait();
  if (joined.parts.size() < old.parts.size()) store.replace_manifest(std::move(joined));
}

}  // namespace sluice::tools::backup
