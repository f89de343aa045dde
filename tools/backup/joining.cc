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
    // A restore to an earlier time needs the end before it, to keep what the log has lost.
    if (is_start_anew(record)) flush();
    if (record.kind != Record::Kind::kEnd)
      return run_.push_back({record, {record.bytes.begin(), record.bytes.end()}});
    gather_run();
    end_ = {record, {record.bytes.begin(), record.bytes.end()}};
    // The end of a whole and consistent run says nothing else that the next one does not.
    if (record.size_bytes != 1 || !record.bytes.empty()) flush();
  }

  void finish() {
    flush();
    gather_run();
    flush();
  }

 private:
  struct Kept {
    Record record;
    Bytes bytes;  // its own

    [[nodiscard]] bool has_batches() const {
      return record.kind == Record::Kind::kBatches && !bytes.empty();
    }
  };

  void gather_run() {
    for (Kept& next : std::exchange(run_, {})) {
      std::vector<Kept>& kept = logs_[next.record.group];
      if (!kept.empty() && next.has_batches() && kept.back().has_batches() &&
          kept.back().bytes.size() + next.bytes.size() <= client::kCopiesBytesMax) {
        kept.back().bytes.append_range(next.bytes);
      } else {
        kept.push_back(std::move(next));
      }
    }
  }

  void write(Kept& kept) {
    kept.record.bytes = kept.bytes;
    part_.add(kept.record);
  }

  /// Writes the runs that have ended, as one.
  void flush() {
    for (auto& [group, all] : std::exchange(logs_, {})) {
      for (Kept& kept : all) write(kept);
    }
    if (end_) write(*end_);
    end_.reset();
  }

  PartWriter& part_;
  std::map<GroupId, std::vector<Kept>> logs_;
  std::optional<Kept> end_;  // of the last run in `logs_`
  std::vector<Kept> run_;    // the records after it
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
