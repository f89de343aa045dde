// The frames that fetch a snapshot (version_3.fbs).
#pragma once

#include "wire/frame.h"
#include "wire/version_3_generated.h"

namespace sluice {

inline constexpr FrameKind kClientFetch{25}, kClientFetchReply{26};

// The answer to a ClientFetch. The client library reports another code, so result.h lacks it.
inline constexpr Errc kMissing{41};

}  // namespace sluice
