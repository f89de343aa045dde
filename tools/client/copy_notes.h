// The producers of the notes that `sluice copy` leaves in its target (wire/README.md, "Copies").
#pragma once

#include "wire/ids.h"

namespace sluice::tools {

inline constexpr ProducerId kCopyFounding{0x534C'434F'5059'0001};
inline constexpr ProducerId kCopyPlace{0x534C'434F'5059'0002};
inline constexpr ProducerId kCopyCheck{0x534C'434F'5059'0003};

}  // namespace sluice::tools
