// The notes that `sluice copy` leaves in its target, by their producers (README.md, "Copies").
#pragma once

#include "wire/ids.h"

namespace sluice {

inline constexpr ProducerId kCopyFounding{0x534C'434F'5059'0001};
inline constexpr ProducerId kCopyPlace{0x534C'434F'5059'0002};
inline constexpr ProducerId kCopyCheck{0x534C'434F'5059'0003};
/// Its last note has one of the next two sequences.
inline constexpr ProducerId kCopyClaim{0x534C'434F'5059'0004};
inline constexpr Sequence kClaimedByCopy{1}, kHandedOver{3};

}  // namespace sluice
