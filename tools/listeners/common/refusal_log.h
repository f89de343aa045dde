// Tells the node's log why a listener refuses or closes connections.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "engine/notice.h"

namespace sluice::listeners {

/// Of a flood it logs ten lines in ten seconds. One thread uses it.
class RefusalLog {
 public:
  /// A line is "`opening` ADDRESS: WHY". Both texts must be literals. `on_notice` may be empty.
  RefusalLog(std::string_view event, std::string_view opening,
             std::function<void(const Notice&)> on_notice)
      : event_(event), opening_(opening), on_notice_(std::move(on_notice)) {}

  void note(std::uint64_t now_ns, std::string_view address, std::string_view why);
  /// For accept(2) that has failed with this errno.
  void note_failed_accept(std::uint64_t now_ns, int error);

 private:
  std::string_view event_, opening_;
  std::function<void(const Notice&)> on_notice_;
  std::uint64_t period_end_ns_ = 0, skipped_count_ = 0;
  std::uint32_t lines_left_ = 0;
};

}  // namespace sluice::listeners
