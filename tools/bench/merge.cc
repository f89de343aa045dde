#include "tools/bench/merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <set>

#include "tools/bench/compare.h"
#include "tools/bench/figures.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

template <class Value>
Value saved_or(const Json& run, std::string_view path, Value otherwise) {
  const Json value = value_at(run, path);
  return value.is_null() ? otherwise : value.get<Value>();
}

void add_latencies(Histogram& into, const Json& pairs) {
  for (const Json& pair : pairs)
    into.record(pair.at(0).get<std::uint64_t>(), pair.at(1).get<std::uint64_t>());
}

class Merger {
 public:
  void add(const Json& run, const std::string& path) {
    if (!run.contains("histogram"))
      throw UsageError(fmt::format("--merge: an older version has saved {}", path));
    if (run.contains("runs") || run.at("options").at("embedded").get<bool>())
      throw UsageError(fmt::format("--merge: {} is no single run with --cluster", path));
    if (!seen_.insert(run.dump()).second)
      throw UsageError(fmt::format("--merge: the run of {} is named twice", path));
    if (seen_.size() == 1) begin(run);
    if ((run.at("mode") == "open") != is_open_ || run.at("options").at("fsync") != all_.fsync)
      throw UsageError(fmt::format("--merge: {} has another kind of loop or fsync policy", path));
    add_time(run, path);
    add_load(run);
    add_results(run);
  }

  [[nodiscard]] BenchReport finish() {
    const auto count = static_cast<double>(seen_.size());
    all_.measured_s /= count;
    all_.entries = static_cast<std::uint64_t>(std::llround(entries_per_s_ * all_.measured_s));
    all_.payload_bytes = static_cast<std::uint64_t>(bytes_per_s_ * all_.measured_s);
    all_.entry_bytes = static_cast<std::uint64_t>(std::llround(bytes_per_s_ / entries_per_s_));
    all_.client_cpu_us_per_entry /= entries_per_s_;
    all_.consumed.cpu_us_per_entry /= std::max(1.0, static_cast<double>(all_.consumed.entries));
    all_.warm_up = fmt::format("each of the {} merged runs had its own", seen_.size());
    return all_;
  }

 private:
  void begin(const Json& run) {
    const Json& options = run.at("options");
    is_open_ = run.at("mode") == "open";
    all_.embedded = false;
    all_.verified = true;
    all_.groups = all_.outstanding = all_.clients = 0;
    all_.nodes = options.at("nodes").get<std::uint32_t>();
    all_.fsync = options.at("fsync").get<std::string>();
    all_.seconds = options.at("seconds").get<double>();
    all_.scratch = saved_or(options, "/scratch", false);
    all_.interface = saved_or<std::string>(options, "/interface", "client");
    all_.content = saved_or(options, "/content", all_.content);
    all_.compression = saved_or(options, "/compression", all_.compression);
    all_.consume_at = saved_or(options, "/consume_at", all_.consume_at);
    all_.date = run.at("date").get<std::string>();
    all_.build = build_info();
    all_.machine = machine_info();
  }

  /// Runs that took turns would add up to a rate that the cluster never had.
  void add_time(const Json& run, const std::string& path) {
    constexpr double kCommonShareMin = 0.9;
    const double began_s = run.at("began_ms").get<double>() / 1e3;
    const double length_s = run.at("measured_s").get<double>();
    all_.measured_s += length_s;
    longest_s_ = std::max(longest_s_, length_s);
    began_s_ = std::max(began_s_, began_s);
    ended_s_ = std::min(ended_s_, began_s + length_s);
    all_.began_ns = static_cast<std::uint64_t>(began_s_ * 1e9);
    if (ended_s_ - began_s_ < kCommonShareMin * longest_s_)
      throw UsageError(fmt::format(
          "--merge: {} did not measure at the same time as the others: give all the same "
          "--start-at and --seconds",
          path));
  }

  void add_load(const Json& run) {
    const Json& options = run.at("options");
    const auto groups = options.at("groups").get<std::uint32_t>();
    all_.groups = all_.scratch ? all_.groups + groups : std::max(all_.groups, groups);
    all_.outstanding += options.at("outstanding").get<std::uint32_t>();
    all_.rate += saved_or(options, "/rate", 0.0);
    all_.clients += saved_or(options, "/clients", 1u);
    all_.consumers += saved_or(options, "/consumers", 0u);
  }

  void add_results(const Json& run) {
    const auto count = [&](std::string_view path) { return saved_or<std::uint64_t>(run, path, 0); };
    const double rate = run.at("entries_per_s").get<double>();
    entries_per_s_ += rate;
    bytes_per_s_ += run.at("bytes_per_s").get<double>();
    all_.client_cpu_us_per_entry += rate * run.at("client_cpu_us_per_entry").get<double>();
    add_latencies(all_.latency_ns, run.at("histogram"));
    all_.refused += count("/refused");
    all_.unknown += count("/unknown");
    all_.unsent += count("/unsent");
    all_.verified &= run.at("verified").get<bool>();
    all_.verified_entries += count("/verified_entries");
    all_.trimmed += count("/trimmed_entries");
    const Json& seconds = run.at("timeline");
    all_.timeline.resize(std::max(all_.timeline.size(), seconds.size()));
    for (std::size_t i = 0; i < seconds.size(); ++i) {
      all_.timeline[i].entries +=
          static_cast<std::uint64_t>(seconds[i].at("entries_per_s").get<double>());
    }
    add_latencies(all_.consumed.latency_ns, value_at(run, "/consumers/histogram"));
    all_.consumed.entries += count("/consumers/entries");
    all_.consumed.cpu_us_per_entry += static_cast<double>(count("/consumers/entries")) *
                                      saved_or(run, "/consumers/cpu_us_per_entry", 0.0);
    all_.consumed.missed += count("/consumers/missed");
    all_.consumed.unread += count("/consumers/unread");
  }

  BenchReport all_;
  std::set<std::string> seen_;
  bool is_open_ = false;
  double entries_per_s_ = 0, bytes_per_s_ = 0, longest_s_ = 0;
  double began_s_ = 0, ended_s_ = std::numeric_limits<double>::max();  // what all have measured
};

}  // namespace

BenchReport merge_reports(const std::vector<std::string>& paths) {
  if (paths.size() < 2) throw UsageError("--merge: name the files of at least two runs");
  Merger merger;
  for (const std::string& path : paths) {
    try {
      merger.add(read_report(path, "--merge"), path);
    } catch (const Json::exception&) {
      throw UsageError(fmt::format("--merge: {} is not what \"sluice bench --json\" prints", path));
    }
  }
  return merger.finish();
}

}  // namespace sluice::tools
