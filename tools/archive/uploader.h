// The runs of the archive, while this node leads group 0 (README.md).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/notice.h"
#include "tools/archive/published.h"
#include "tools/backup/endpoint.h"
#include "tools/backup/holds.h"
#include "tools/backup/store.h"
#include "tools/backup/survey.h"
#include "tools/backup/users_file.h"

namespace sluice::tools::archive {

/// One thread uses it. After a Failure, destroy it: another one begins with the published manifest.
class Uploader {
 public:
  struct Options {
    bool has_decided_on_key = false;
    std::function<bool()> is_stopped;
    std::function<void(const Notice&)> on_notice;
  };
  struct Run {
    std::uint64_t added_bytes = 0;
    std::uint64_t gaps = 0;  // that have cost entries
    std::string problem{};   // why the run lacks something; empty: it is whole
  };

  /// The references outlive this.
  Uploader(objects::Store& store, Published& published, admin::Cluster& cluster, Options options);

  [[nodiscard]] Run run();
  /// Joins small parts, expires old runs if the last one was whole, and deletes unused objects.
  /// Precondition: run() has returned.
  void tidy();
  /// Returns the time between two calls of tidy().
  [[nodiscard]] std::uint64_t tidy_period_ns() const;

 private:
  void open_writer(const backup::Survey& survey);
  /// Makes the prefix that of this cluster, or refuses it.
  void claim_prefix(const backup::Survey& survey);
  void configure(ClusterSettings settings, std::vector<ClusterSetting> unset);
  [[nodiscard]] std::uint64_t keep_age_ns() const;

  objects::Store& store_;
  Published& published_;
  const Options options_;
  backup::Endpoint source_;
  backup::Holds holds_;
  backup::AccessTaker access_;
  std::optional<backup::StoreWriter> writer_;
  ClusterSettings settings_;
  std::uint64_t tidies_ = 0;
};

}  // namespace sluice::tools::archive
