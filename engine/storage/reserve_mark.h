// The empty folder `reserve-4` in a data directory: each stream keeps four empty segments by
// default.
//
// A disk that was sized for a reserve of three may have no room for a fourth. So only new
// directories get the mark. It is no field of the identity, because version 0.3.0 writes that anew.
#pragma once

#include "engine/storage/founder_mark.h"

namespace sluice::storage {

inline constexpr FolderMark kReserveOfFour("reserve-4");

}  // namespace sluice::storage
