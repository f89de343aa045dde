// Prints the committed records of one partition for `sluice read`. The command reads the log, and
// passes the entries. The printer itself reads the base and the state, with blocking calls.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string>

#include "tools/cli/output_writer.h"
#include "tools/commands/kafka/topic_records.h"
#include "tools/listeners/kafka/control/remote_base.h"
#include "tools/listeners/kafka/protocol/record_reader.h"
#include "tools/listeners/kafka/state/partition_transactions.h"

namespace sluice::tools {

class PartitionPrinter {
 public:
  struct Options {
    bool as_json = false;
    std::uint64_t count_max = 0;
    std::int64_t since_ms = 0;  // it begins with the first batch that was appended since then
    NodeId node{};              // it is asked first for the base
    std::uint32_t timeout_ms = 0;
    bool follows = false;  // it outlasts a cluster that does not answer
  };
  /// What the command must do before it passes more entries.
  enum class Need : std::uint8_t {
    kNothing,
    kBaseStep,  // call print_from_base()
    kOutcome,   // a transaction is open: end, or pause and resume()
    kPause,     // pause and resume()
    kResume,
  };

  /// The references outlive it.
  PartitionPrinter(const PartitionRead& read, const Options& options, OutputWriter& output)
      : read_(read), options_(options), output_(output), next_offset_(read.first_offset) {}

  /// Leaves out the first batch that was appended since then, and all later ones.
  void end_before(std::int64_t until_ms) { until_ms_ = until_ms; }
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] Need need() const { return need_; }
  /// Returns the index at which the command goes on.
  [[nodiscard]] Index resume();

  // These throw std::runtime_error if the read cannot go on.
  void print(const client::ReadOutcome& outcome, const client::Entry& entry);
  /// The log lacks the next entry, and begins at `first`. Returns false if records are deleted that
  /// the user wants.
  [[nodiscard]] bool on_trimmed(Index first);
  /// Prints about a megabyte.
  void print_from_base();

 private:
  enum class Fate : std::uint8_t { kCommitted, kAborted, kOpen, kForgotten };

  [[nodiscard]] std::unique_ptr<kafka::RemoteBase> find_base(Index first);
  [[nodiscard]] Fate fate_of(const kafka::BaseItem& item);
  /// Returns false if the batch must be read again.
  [[nodiscard]] bool print(const kafka::BaseItem& item);
  void print(std::int64_t offset, const kafka::Record& record);
  [[nodiscard]] bool is_wanted(std::int64_t end_offset, std::int64_t appended_ms);
  void try_again(const std::string& problem);
  void try_again(const kafka::Refusal& refusal);

  const PartitionRead& read_;
  Options options_;
  OutputWriter& output_;
  std::int64_t next_offset_;
  std::int64_t until_ms_ = std::numeric_limits<std::int64_t>::max();
  std::uint64_t count_ = 0;
  Need need_ = Need::kNothing;
  Index resume_at_{};
  std::uint64_t failing_since_ns_ = 0;
  std::unique_ptr<kafka::RemoteBase> base_;
  kafka::Decompressor decompressor_;
  kafka::PartitionTransactions transactions_;
  std::int64_t known_end_ = 0;  // they were read after the log had this end
};

}  // namespace sluice::tools
