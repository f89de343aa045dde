// The frame that reads many logs (read_many.fbs).
#pragma once

#include <cstdint>

#include "wire/frame.h"
#include "wire/read_many_generated.h"

namespace sluice {

inline constexpr FrameKind kClientReadMany{43};
inline constexpr std::uint32_t kManyReadsMax = 1024;

/// Each read is a table, so the limit of envelope_as() is too low.
template <>
[[nodiscard]] inline Result<const wire::ClientReadMany*> envelope_as(const FrameView& frame) {
  flatbuffers::Verifier verifier(reinterpret_cast<const std::uint8_t*>(frame.envelope.data()),
                                 frame.envelope.size(), /*max_depth=*/8, 1 + kManyReadsMax);
  if (!verifier.VerifyBuffer<wire::ClientReadMany>(nullptr)) return fail(Errc::kBadContent);
  return flatbuffers::GetRoot<wire::ClientReadMany>(frame.envelope.data());
}

}  // namespace sluice
