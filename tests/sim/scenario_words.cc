#include "tests/sim/scenario_words.h"

#include <cstdio>

namespace sluice::sim {
namespace {

std::string seconds(Time time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.2f s", static_cast<double>(time) / kSecond);
  return text;
}

std::string machine(std::size_t number, const Scenario& scenario) {
  const auto name = [](const char* what, std::size_t n) { return what + std::to_string(n); };
  if (number >= kNextLeaderOf) return name("the next leader of group ", number - kNextLeaderOf);
  if (number >= kLeaderOf) return name("the leader of group ", number - kLeaderOf);
  if (number >= scenario.nodes) return name("client ", number - scenario.nodes);
  return name("node ", number);
}

std::string what_happens(const Fault& fault, const Scenario& scenario) {
  const std::string a = machine(fault.a, scenario), b = machine(fault.b, scenario);
  const std::string way = "from " + a + " to " + b, disk = "the disk of " + a;
  const std::string amount = std::to_string(fault.amount), share = amount + " of a million ";
  switch (fault.kind) {
    case FaultKind::kKill:
      return a + " is killed, and starts again";
    case FaultKind::kPower:
      return a + " loses power" + (fault.amount == 1 ? " while it writes two files" : "") +
             ", and comes back";
    case FaultKind::kStop:
      return a + " is asked to stop, and starts again";
    case FaultKind::kPause:
      return a + " stands still";
    case FaultKind::kCut:
      return "nothing passes " + way;
    case FaultKind::kReset:
      return "connections between " + a + " and " + b + " break" +
             (fault.amount == 1 ? ", and only one side notices" : "");
    case FaultKind::kSlow:
      return "messages " + way + " take " + seconds(fault.amount * kUs) + " longer";
    case FaultKind::kNarrow:
      return amount + " bytes a millisecond pass " + way;
    case FaultKind::kFlip:
      return share + "segments " + way + " have a wrong bit";
    case FaultKind::kShortIo:
      return share + "sends and receives " + way + " are short";
    case FaultKind::kDiskStall:
      return disk + " completes nothing";
    case FaultKind::kDiskFull:
      return disk + " has " + amount + " blocks left";
    case FaultKind::kDiskShort:
      return share + "transfers of " + disk + " are short";
    case FaultKind::kReadError:
      return share + "reads of " + disk + " fail";
    case FaultKind::kWriteError:
      return share + "writes to " + disk + " fail";
    case FaultKind::kSyncError:
      return share + "syncs of " + disk + " fail";
    case FaultKind::kMisdirectedWrite:
      return share + "writes to " + disk + " go to a wrong place";
    case FaultKind::kMisdirectedRead:
      return share + "reads of " + disk + " come from a wrong place";
    case FaultKind::kFlipOnRead:
      return share + "reads of " + disk + " have a wrong bit";
    case FaultKind::kRot:
      return "a sector on " + disk + " is damaged";
    case FaultKind::kWipe:
      return disk + " is replaced by an empty one";
    case FaultKind::kOldDisk:
      return disk + " comes back in the end as it was in the beginning";
    case FaultKind::kIsolate:
      return "only clients reach " + a;
    case FaultKind::kPair:
      return a + " and " + b + " reach each other and clients, but no other node";
    case FaultKind::kMute:
      return "messages from " + a + " to other nodes take " + seconds(fault.amount * kUs) +
             " longer";
    case FaultKind::kTamper:
      return a + " loses power, and comes back with files that somebody changed";
    case FaultKind::kDecay:
      return "bits flip in old batches and summaries, at different places on each disk";
    case FaultKind::kRollback:
      return a + " starts in the end from a copy of the beginning" +
             (fault.amount != 0 ? ", while " + b + " is down" : "");
    case FaultKind::kUnmount:
      return "the nodes with a bit in " + amount + " start with empty disks, and get theirs back";
  }
  return "?";
}

}  // namespace

std::string in_words(const Fault& fault, const Scenario& scenario) {
  return seconds(fault.at) + " to " + seconds(fault.until) + ": " + what_happens(fault, scenario);
}

}  // namespace sluice::sim
