// Probes the disk, then measures what the search asks for until the time is over.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/cli/progress.h"
#include "tools/tune/cluster.h"
#include "tools/tune/report.h"
#include "tools/tune/search.h"

namespace sluice::tools {

class TuneRun {
 public:
  /// `asked`: the goal and the number of nodes. Each measurement is one of `load`, apart from what
  /// its point says. `seconds` are for everything.
  TuneRun(TuneReport asked, BenchSettings load, std::string data_dir, double seconds);
  /// The same on a running cluster, which outlives this.
  TuneRun(TuneReport asked, BenchSettings load, TunedCluster& cluster, double seconds);

  /// Throws Failure.
  void probe_disk();
  /// Throws Failure if what a cluster acknowledged did not read back equal, or if another command
  /// changes the settings of a running cluster.
  void search();

  /// Measures the point with each codec, and with entries of JSON unless the user has chosen some,
  /// if there is time. Throws likewise.
  [[nodiscard]] std::vector<TuneResult> compare_codecs(TunePoint point);

  /// The results so far, without a chosen point.
  [[nodiscard]] const TuneReport& report() const { return report_; }
  /// A signal ended the probes or the search.
  [[nodiscard]] bool stopped() const { return stopped_; }
  /// Why the last measurement that failed did so; empty if none did.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  /// Returns how many more measurements of average length there is time for.
  [[nodiscard]] std::size_t affordable() const;
  /// Returns nothing if a signal came, or if the time is over.
  [[nodiscard]] std::optional<TuneResult> try_point(const TunePoint& point, bool needs_json);
  [[nodiscard]] TuneResult measure(const TunePoint& point, bool needs_json);
  [[nodiscard]] BenchReport measure_own_nodes(const TunePoint& point, BenchSettings settings) const;
  void keep_policy(const std::string& why);
  void show(const std::string& what, double progress, double left_s);
  [[nodiscard]] double left_s() const;

  TuneReport report_;
  const BenchSettings load_;
  const std::string data_dir_;
  TunedCluster* cluster_ = nullptr;  // null: each measurement starts its own nodes
  const double seconds_;
  std::unique_ptr<TuneSearch> search_;
  ProgressBar bar_;
  const std::uint64_t began_ns_;
  std::uint64_t search_began_ns_ = 0;
  std::size_t measured_ = 0;
  std::size_t codec_runs_left_ = 0;  // the search leaves time for them
  std::string now_;                  // what is being measured
  std::string problem_;
  bool stopped_ = false;
};

}  // namespace sluice::tools
