#include "bench/floor/load.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "tools/cli/usage.h"

namespace sluice::floor {
namespace {

using tools::machine_busy_ns;
using tools::monotonic_ns;
using tools::process_cpu_ns;

constexpr std::uint64_t kRingBytesMin = 8ull << 20;
constexpr std::uint64_t kRingBytesMax = 256ull << 20;
/// The longest time after the end of an open loop to send entries that were due before.
constexpr std::uint64_t kCatchUpNs = 10'000'000'000;

std::uint64_t seconds_ns(double seconds) { return static_cast<std::uint64_t>(seconds * 1e9); }

}  // namespace

std::uint64_t ring_bytes(const Options& options) {
  const std::uint64_t entry_bytes = options.entry_bytes + sizeof(EntryLength);
  return std::clamp<std::uint64_t>(
      2 * options.outstanding * entry_bytes + 4ull * options.batch_bytes_max, kRingBytesMin,
      kRingBytesMax);
}

Load::Load(const Options& options, const ByteRing& stream, std::vector<Process> processes,
           const Disk* disk)
    : options_(options),
      stream_(stream),
      processes_(std::move(processes)),
      disk_(disk),
      source_(options.entry_bytes) {
  for (std::size_t i = 0; i < source_.size(); ++i)
    source_[i] = static_cast<std::byte>(i * 131 + (i >> 8));
}

void Load::start() {
  start_ns_ = monotonic_ns();
  measure_ns_ = start_ns_ + seconds_ns(options_.warmup_seconds);
  stop_ns_ = measure_ns_ + seconds_ns(options_.seconds);
}

void Load::change_phase(std::uint64_t now_ns) {
  if (phase_ == Phase::kWarmUp && now_ns >= measure_ns_) {
    phase_ = Phase::kMeasuring;
    begin_ = snapshot(now_ns);
  } else if (phase_ == Phase::kMeasuring && now_ns >= stop_ns_) {
    phase_ = Phase::kDraining;
    done_ = snapshot(now_ns);
  }
  // Above what the machine takes an open loop never catches up.
  if (phase_ != Phase::kDraining || !open_loop() || now_ns < stop_ns_ + kCatchUpNs) return;
  while (due_ns(next_sequence_ + unsent_) < stop_ns_) ++unsent_;
}

void Load::advance(std::uint64_t committed, std::uint64_t now_ns) {
  record(committed_, committed, now_ns);
  committed_ = committed;
  change_phase(now_ns);
}

void Load::record(std::uint64_t first, std::uint64_t end, std::uint64_t now_ns) {
  if (open_loop()) {
    // Entries that were due during the measurement count, even if they are committed later.
    for (; first < end; ++first) {
      const std::uint64_t due = due_ns(first);
      if (due >= measure_ns_ && due < stop_ns_) latency_ns_.record(now_ns - due);
    }
    return;
  }
  while (first < end) {
    const Cohort& cohort = cohorts_.front();
    const std::uint64_t upto = std::min(end, cohort.end_sequence);
    if (phase_ == Phase::kMeasuring)
      for (; first < upto; ++first) latency_ns_.record(now_ns - cohort.made_ns);
    first = upto;
    if (first == cohort.end_sequence) cohorts_.pop_front();
  }
}

std::uint64_t Load::due_ns(std::uint64_t sequence) const {
  return start_ns_ +
         static_cast<std::uint64_t>(static_cast<double>(sequence) * 1e9 / options_.rate);
}

bool Load::may_make_entry() const {
  const std::uint64_t needed = sizeof(BatchHeader) + sizeof(EntryLength) + options_.entry_bytes;
  return next_sequence_ - committed_ < options_.outstanding &&
         end_ + needed + kBlockBytes <= align_down(released_end_) + stream_.size_bytes();
}

void Load::generate(std::uint64_t now_ns, std::uint64_t released_end) {
  released_end_ = released_end;
  if (open_loop()) {
    const std::uint64_t until_ns = std::min(now_ns + 1, stop_ns_);
    while (unsent_ == 0 && due_ns(next_sequence_) < until_ns && may_make_entry()) make_entry();
    return;
  }
  if (phase_ == Phase::kDraining) return;
  const std::uint64_t before = next_sequence_;
  const std::uint64_t part = (options_.outstanding + options_.parts - 1) / options_.parts;
  while (next_sequence_ - before < part && may_make_entry()) make_entry();
  if (next_sequence_ != before) cohorts_.push_back({next_sequence_, now_ns});
}

void Load::make_entry() {
  const EntryLength length = options_.entry_bytes;
  const std::uint64_t open_bytes = end_ - open_begin_;
  if (open_entries_ > 0 &&
      open_bytes - sizeof(BatchHeader) + sizeof length + length > options_.batch_bytes_max)
    seal();
  if (open_entries_ == 0) {
    open_begin_ = end_;
    end_ += sizeof(BatchHeader);
  }
  std::byte* const entry = stream_.at(end_);
  std::memcpy(entry, &length, sizeof length);
  std::memcpy(entry + sizeof length, source_.data(), length);
  std::memcpy(entry + sizeof length, &next_sequence_, sizeof next_sequence_);
  end_ += sizeof length + length;
  ++open_entries_;
  ++next_sequence_;
}

void Load::seal() {
  if (open_entries_ == 0) return;
  const std::uint64_t payload = open_begin_ + sizeof(BatchHeader);
  BatchHeader header{};
  header.magic = BatchHeader::kMagic;
  header.payload_bytes = static_cast<std::uint32_t>(end_ - payload);
  header.first_sequence = next_sequence_ - open_entries_;
  header.entries = open_entries_;
  header.checksum =
      payload_checksum(stream_.at(payload), header.payload_bytes, header.first_sequence);
  std::memcpy(stream_.at(open_begin_), &header, sizeof header);
  open_entries_ = 0;
  sealed_.push_back({end_, next_sequence_});
  ++batches_;
}

bool Load::finished() const {
  if (phase_ != Phase::kDraining) return false;
  return !open_loop() || unsent_ != 0 || due_ns(next_sequence_) >= stop_ns_;
}

std::uint64_t Load::wait_ns(std::uint64_t now_ns) const {
  if (!open_loop() || phase_ == Phase::kDraining) return 0;
  const std::uint64_t due = std::min(due_ns(next_sequence_), stop_ns_);
  // Not made although it is due: something in flight has to end first.
  return due > now_ns ? due - now_ns : 0;
}

Load::Snapshot Load::snapshot(std::uint64_t now_ns) const {
  Snapshot now;
  now.at_ns = now_ns;
  now.committed = committed_;
  if (disk_ != nullptr) {
    now.writes = disk_->writes();
    now.written_bytes = disk_->written_bytes();
  }
  now.batches = batches_;
  for (const Process& process : processes_) now.cpu_ns.push_back(process_cpu_ns(process.pid));
  now.machine_busy_ns = machine_busy_ns();
  return now;
}

nlohmann::ordered_json Load::report() const {
  const double measured_s = static_cast<double>(done_.at_ns - begin_.at_ns) / 1e9;
  const auto entries = static_cast<double>(done_.committed - begin_.committed);
  const auto writes = static_cast<double>(done_.writes - begin_.writes);
  const auto ms = [this](double share) {
    return static_cast<double>(latency_ns_.percentile(share)) / 1e6;
  };
  const auto us_per_entry = [entries](std::uint64_t from_ns, std::uint64_t to_ns) {
    return static_cast<double>(to_ns - from_ns) / 1e3 / std::max(1.0, entries);
  };
  nlohmann::ordered_json json;
  json["mode"] = open_loop() ? "open" : "closed";
  json["entries_per_s"] = entries / measured_s;
  json["bytes_per_s"] = entries * options_.entry_bytes / measured_s;
  json["latency_ms"] = {{"p50", ms(0.5)},    {"p90", ms(0.9)},      {"p99", ms(0.99)},
                        {"p999", ms(0.999)}, {"p9999", ms(0.9999)}, {"max", ms(1)}};
  auto& cpu = json["cpu_us_per_entry"];
  for (std::size_t i = 0; i < processes_.size(); ++i)
    cpu[processes_[i].name] = us_per_entry(begin_.cpu_ns[i], done_.cpu_ns[i]);
  cpu["machine"] = us_per_entry(begin_.machine_busy_ns, done_.machine_busy_ns);
  json["batches_per_s"] = static_cast<double>(done_.batches - begin_.batches) / measured_s;
  if (disk_ != nullptr) {
    json["entries_per_write"] = entries / std::max(1.0, writes);
    json["writes_per_s"] = writes / measured_s;
    json["written_bytes_per_payload_byte"] =
        static_cast<double>(done_.written_bytes - begin_.written_bytes) /
        std::max(1.0, entries * options_.entry_bytes);
  }
  json["entries"] = done_.committed - begin_.committed;
  json["entries_in_all"] = next_sequence_;
  json["unsent"] = unsent_;
  json["measured_s"] = measured_s;
  return json;
}

}  // namespace sluice::floor
