#include "engine/client/error.h"

namespace sluice::client {

bool Error::is_temporary() const {
  return code == Errc::kOverloaded || code == Errc::kNoSpace || code == Errc::kUnreachable ||
         code == Errc::kDamaged || code == Errc::kSequenceGap ||
         (is_unknown(code) && code != Errc::kSequenceTooOld);
}

}  // namespace sluice::client
