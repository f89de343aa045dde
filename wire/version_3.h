// The frames of version 3 (version_3.fbs). parse_frame() takes only those of features that are
// built: what a released node takes is taken for ever.
#pragma once

#include "wire/frame.h"
#include "wire/version_3_generated.h"

namespace sluice {

inline constexpr FrameKind kClientCluster{19}, kClientClusterReply{20};
inline constexpr FrameKind kClientFetch{25}, kClientFetchReply{26};
inline constexpr FrameKind kClientReadMany{27}, kClientReadManyReply{28};
inline constexpr FrameKind kClientCancel{29};

// The answer to a ClientFetch. The client library reports another code, so result.h lacks it.
inline constexpr Errc kMissing{41};

static_assert(sizeof(wire::ReadFrom) == 16 && sizeof(wire::ReadResult) == 32);

}  // namespace sluice

// envelope_as() finds these by the type of the table.
namespace sluice::wire {
[[nodiscard]] inline bool vectors_aligned(const ClientReadMany& table) {
  return is_aligned(table.reads());
}
[[nodiscard]] inline bool vectors_aligned(const ClientReadManyReply& table) {
  return is_aligned(table.results());
}
}  // namespace sluice::wire
