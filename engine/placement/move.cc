#include "engine/placement/move.h"

namespace sluice::placement {

const char* text_of(Reason reason) {
  switch (reason) {
    case Reason::kLost:
      return "a node is removed or dead";
    case Reason::kDrained:
      return "a node is drained";
    case Reason::kFailed:
      return "the former target is down or full";
    case Reason::kFull:
      return "a disk is nearly full";
    case Reason::kZones:
      return "two copies share a zone";
    case Reason::kBytes:
      return "the nodes differ in placed bytes";
    case Reason::kCount:
      return "the nodes differ in their number of groups";
    case Reason::kSpread:
      break;
  }
  return "groups with adjacent numbers crowd on a node";
}

}  // namespace sluice::placement
