// The request Produce.
#pragma once

#include <cstddef>
#include <optional>

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/data/batch_checker.h"
#include "tools/listeners/kafka/protocol/produce_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// Returns the shard that has all partitions of the request, if there is one. `view` may be null.
[[nodiscard]] std::optional<std::size_t> shard_of(const ProduceRequest& request, const View* view,
                                                  const Logs& logs);

/// Answers when each batch is committed or refused, also with acks=1. With acks=0 there is no
/// answer, and a refusal closes the connection: the client then asks for the leaders again.
/// `view` may be null.
void produce(ProduceRequest request, const Call& call, const View* view, const Logs& logs,
             BatchChecker& checker, Appender& appender);

}  // namespace sluice::kafka
