// The session behind the handle of sluice.h.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "engine/c/queue.h"
#include "engine/session/session.h"

struct sluice_session {
  std::shared_ptr<sluice::c::Queue> queue;
  sluice::client::Session object;
};

namespace sluice::c {

inline void set_only_index(Event& event, std::uint64_t index) {
  event.index = index;
  event.has_only_index = true;
}

void set_group_options(Event& event, const GroupOptions& options);
[[nodiscard]] client::GroupOptionsChange options_change(const sluice_group_options* options,
                                                        std::uint32_t fields);

/// The callbacks of a session with these options run on its own thread.
[[nodiscard]] client::SessionOptions session_options(const sluice_session_options& from,
                                                     std::shared_ptr<Queue> queue);
/// `opened` has these options.
[[nodiscard]] inline sluice_session* new_session(const sluice_session_options& from,
                                                 std::shared_ptr<Queue> queue,
                                                 const client::Session& opened) {
  if (from.one_caller != 0) session::Binding::merge_callers(opened);
  return new sluice_session{std::move(queue), opened};
}

}  // namespace sluice::c
