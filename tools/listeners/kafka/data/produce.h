// The request Produce.
#pragma once

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/data/appender.h"
#include "tools/listeners/kafka/protocol/data_generated.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// Answers when each batch is committed or refused, also with acks=1. With acks=0 there is no
/// answer, and a refusal closes the connection: the client then asks for the leaders again.
/// `view` may be null.
void produce(ProduceRequest request, const Call& call, const View* view, const Logs& logs,
             Appender& appender);

}  // namespace sluice::kafka
