#include "tools/bench/figures.h"

#include "tools/cli/json.h"

namespace sluice::tools {
namespace {

struct FigurePath {
  std::string_view name;
  std::string_view path;  // in the report
};
constexpr FigurePath kFigures[] = {
    {"entries/s", "/entries_per_s"},
    {"latency p50 ms", "/latency_ms/p50"},
    {"latency p90 ms", "/latency_ms/p90"},
    {"latency p99 ms", "/latency_ms/p99"},
    {"latency p99.9 ms", "/latency_ms/p999"},
    {"latency p99.99 ms", "/latency_ms/p9999"},
    {"latency max ms", "/latency_ms/max"},
    {"flushes/s", "/flushes_per_s"},
    {"entries per flush", "/entries_per_flush"},
    {"bytes written per byte", "/written_bytes_per_byte"},
    {"CPU us per entry, nodes", "/cpu_us_per_entry"},
    {"CPU us per entry, client", "/client_cpu_us_per_entry"},
    {"queue p50 ms", "/stages/queue_ms/p50"},
    {"leader disk p50 ms", "/stages/disk_ms/p50"},
    {"wire, follower disk p50 ms", "/stages/follower_ms/p50"},
    {"commit p50 ms", "/stages/commit_ms/p50"},
    {"reply p50 ms", "/stages/reply_ms/p50"},
    {"consumed entries/s", "/consumers/entries_per_s"},
    {"end to end p50 ms", "/consumers/end_to_end_ms/p50"},
    {"end to end p99 ms", "/consumers/end_to_end_ms/p99"},
    {"end to end p99.9 ms", "/consumers/end_to_end_ms/p999"},
    {"end to end max ms", "/consumers/end_to_end_ms/max"},
    {"catch-up entries/s", "/consumers/catch_up_entries_per_s"},
};

}  // namespace

std::vector<BenchFigure> figures_of(const Json& report) {
  std::vector<BenchFigure> all;
  for (const FigurePath& figure : kFigures) {
    if (const Json value = value_at(report, figure.path); value.is_number())
      all.push_back({std::string(figure.name), value.get<double>()});
  }
  return all;
}

Json value_at(const Json& json, std::string_view path) {
  const Json::json_pointer pointer{std::string(path)};
  return json.contains(pointer) ? json.at(pointer) : Json();
}

}  // namespace sluice::tools
