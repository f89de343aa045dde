// The request DescribeProducers. It names the producers with an open transaction, and those that
// have sent a batch to this leader in its term. A follower knows only the first kind.
#pragma once

#include <vector>

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/protocol/transactions_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// `logs` is that of the calling thread. `view` may be null.
void describe_producers(const DescribeProducersRequest& request, const Call& call, const View* view,
                        Logs& logs, const std::vector<Appender*>& appenders);

}  // namespace sluice::kafka
