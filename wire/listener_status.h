// The reports of listeners in ClientStatusReply, and their limits.
#pragma once

#include <string_view>
#include <vector>

#include "wire/listener_report.h"
#include "wire/messages_generated.h"

namespace sluice {

/// Returns the report within the limits of ListenerReport. Names are unique, and need no quoting.
/// Each text is one printable line. A severity that this version does not know counts as kDegraded,
/// and such a role as kServer.
[[nodiscard]] ListenerReport bounded(ListenerReport report);
/// The same for all reports of a node. Of two listeners with one name, the worse one is kept.
[[nodiscard]] std::vector<ListenerReport> bounded(std::vector<ListenerReport> reports);

using ListenerStatuses = flatbuffers::Vector<flatbuffers::Offset<wire::ListenerStatus>>;

/// Leaves out the last conditions if a reply cannot hold all, but never the first of a listener.
[[nodiscard]] flatbuffers::Offset<ListenerStatuses> encode_listeners(
    flatbuffers::FlatBufferBuilder& out, const std::vector<ListenerReport>& reports);
/// The result is bounded(), whatever the node has sent.
[[nodiscard]] std::vector<ListenerReport> decode_listeners(const ListenerStatuses& statuses);

/// Returns "degraded", "not_serving" or "outage".
[[nodiscard]] std::string_view severity_name(ListenerCondition::Severity severity);

}  // namespace sluice
