// Judges the facts of a machine for a node with some configuration. Makes no system call.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "engine/config.h"
#include "tools/doctor/facts.h"

namespace sluice::tools {

struct Finding {
  enum class Level : std::uint8_t {
    kOk,
    kUnknown,  // not checked
    kWarning,  // a node runs, but it is slower or less robust than it could be
    kFailure,  // a node does not start, is killed, or cannot keep its entries
  };
  Level level = Level::kOk;
  std::string text;
  std::string cost = {}, remedy = {};  // each warning and failure has both
  std::string_view check = {};         // a name for scripts
};

/// Returns one finding for each check, always in the same order.
[[nodiscard]] std::vector<Finding> judge_machine(const MachineFacts& facts, Config config);

// The checks of disk_findings.cc. `config.shards` is not 0.
[[nodiscard]] Finding judge_access(const DataDirFacts& facts);
[[nodiscard]] Finding judge_filesystem(const DataDirFacts& facts);
[[nodiscard]] Finding judge_space(const DataDirFacts& facts, const Config& config);
[[nodiscard]] Finding judge_write_cache(const DataDirFacts& facts);

// The checks of start_findings.cc, likewise.
[[nodiscard]] Finding judge_store(const std::optional<StoreFacts>& facts, const Config& config);
[[nodiscard]] Finding judge_certificates(const MachineFacts& facts, const Config& config);
[[nodiscard]] Finding judge_audit_log(const std::optional<AuditFacts>& facts, const Config& config);

}  // namespace sluice::tools
