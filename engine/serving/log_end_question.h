// A question for the end of a log, and the answer to it. The same for clients at the other end of a
// connection and in this process.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "engine/group/data_end.h"
#include "engine/group/producer_table.h"
#include "wire/group_config.h"
#include "wire/ids.h"
#include "wire/messages_generated.h"
#include "wire/result.h"

namespace sluice::serving {

/// The frame that answers a client.
enum class EndReply : std::uint8_t {
  kEnd,
  kEndWithConfig,
  kGroupChange,  // the client only waits until the leader's log is committed (owners.h)
};

struct LogEndQuestion {
  GroupId group{};
  ProducerId producer{};     // whose place is asked for as well; kNoProducer: nobody's
  bool with_epochs = false;  // the producer is one with epochs
  /// Only commit_index is wanted: that of any node says what was acknowledged before.
  bool at_any_node = false;
  std::uint64_t find_count = 0;  // see wire::Counts
  Index find_index{};
  EndReply reply = EndReply::kEnd;
  std::uint32_t copies = 0;  // as in LocalLogEnd
};

struct LogEnd {
  Errc code = Errc::kOk;  // kUnknownGroup, kNotLeader, kOverloaded, kTimeout
  NodeId leader{};        // kNoNode: not known
  // What follows is set with kOk only.
  Index commit_index{};
  group::DataEnd data{};                                     // of what is committed
  std::optional<group::ProducerTable::Standing> producer{};  // nothing: not known
  wire::Counts counts{};
  bool may_have_forgotten = true;      // see ProducerTable
  std::vector<std::uint8_t> config{};  // with kEndWithConfig, from encode_config()
  // These too.
  Tenure tenure{};
  std::uint64_t last_token = 0;
  Sequence opening{};
  Index local_index{};  // as in ClientEndReply
};

}  // namespace sluice::serving
