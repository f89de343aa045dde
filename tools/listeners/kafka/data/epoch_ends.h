// The request OffsetForLeaderEpoch: a consumer asks whether a restore or a recovery has taken
// records that it has read (state/leader_epochs.h).
#pragma once

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// `view` may be null.
void find_epoch_ends(const OffsetForLeaderEpochRequest& request, const Call& call, const View* view,
                     const Logs& logs);

}  // namespace sluice::kafka
