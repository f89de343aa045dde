// A Log on a cluster of Sluice.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/client/link.h"
#include "tools/postgres/log.h"

namespace sluice::postgres {

/// What a group holds.
enum class Content : std::uint8_t { kWal, kBackups };

class ClusterLog final : public Log, private client::Events {
 public:
  /// How long appends wait for a majority: a database waits as well.
  static constexpr std::uint32_t kAppendTimeoutMs = 24 * 3'600'000;

  /// last() and own() throw Failure if the group holds something else. Throws UsageError, Failure.
  ClusterLog(const tools::ClusterOptions& options, GroupId group, Content content);

  std::optional<LogRecord> last() override;
  std::vector<LogRecord> read(Index from, std::uint32_t count) override;
  void own() override;
  void append(std::span<const std::byte> record) override;
  std::uint64_t committed() const override { return committed_; }
  std::uint64_t appended() const override { return next_.value() - 1; }
  void turn() override;

  /// Gives up what lies below `first`, on every node. Whole segment files are freed.
  void trim(Index first);

  [[nodiscard]] tools::Link& link() { return link_; }

 private:
  [[noreturn]] void fail(const char* what, Errc code);
  [[nodiscard]] client::LogEndOutcome find_end(ProducerId producer);
  [[nodiscard]] std::optional<LogRecord> find_last();
  /// Sends a read for up to `count` records.
  void ask(Index from, std::uint32_t count);
  /// Returns up to `count` records of the answer, and moves `next` behind their entries.
  [[nodiscard]] std::vector<LogRecord> records_in(const admin::Read& answer, std::uint32_t count,
                                                  Index& next);
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;

  const GroupId group_;
  const Content content_;

  // The read that was sent last.
  admin::Task<admin::Read> reading_;
  Index read_from_;  // 0: its records were taken
  std::uint32_t wanted_ = 0;

  Index end_;                 // of the records, when last() was asked
  bool has_foreign_ = false;  // a read since then has skipped an entry that is no record
  ProducerId owner_;
  ProducerEpoch epoch_;
  std::uint64_t owned_ = 0;  // how often; it is the tag, so that late outcomes are known as such
  Sequence next_{1};
  std::uint64_t committed_ = 0;
  std::optional<client::AppendOutcome> failed_;

  tools::Link link_;  // the last member: it calls the others
};

}  // namespace sluice::postgres
