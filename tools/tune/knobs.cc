#include "tools/tune/knobs.h"

#include <limits>

#include "tools/cli/sizes.h"
#include "tools/client/setting_text.h"

namespace sluice::tools {

std::uint64_t TuneKnob::rank(std::uint64_t of) const {
  if (setting == ClusterSetting::kCommitBytes && of == 0)
    return std::numeric_limits<std::uint64_t>::max();
  if (setting != ClusterSetting::kCommitWaitUs || of == 0) return of;
  return of == kCommitWaitAutomatic ? 1 : of + 1;
}

std::string TuneKnob::text_in(const TunePoint& point) const {
  return setting ? setting_value_text(*setting, point.*value) : size_text(point.*value);
}

ClusterSettings changed_settings(const TunePoint& point, const TunePoint& usual) {
  ClusterSettings changed;
  for (const TuneKnob& knob : kTuneKnobs) {
    if (knob.setting && point.*knob.value != usual.*knob.value)
      changed[*knob.setting] = point.*knob.value;
  }
  if (point.fsync != usual.fsync)
    changed[ClusterSetting::kFsync] = parse_setting_value(ClusterSetting::kFsync, point.fsync);
  return changed;
}

}  // namespace sluice::tools
