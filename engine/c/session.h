// The session behind the handle of sluice.h.
#pragma once

#include <cstdint>
#include <memory>
#include <type_traits>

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

[[nodiscard]] inline Codec codec_of(std::uint64_t number) {
  static_assert(Codec{SLUICE_CODEC_LZ4} == Codec::kLz4 && Codec{SLUICE_CODEC_ZSTD} == Codec::kZstd);
  require(number <= SLUICE_CODEC_ZSTD, "this version of libsluice does not know the codec");
  return static_cast<Codec>(number);
}

/// The callbacks of a session with these options run on its own thread.
[[nodiscard]] client::SessionOptions session_options(const sluice_session_options& from);

/// Makes a request of `begin(session)`, which returns a future. `describe(event, value)` fills the
/// event of a success that has a value.
template <class Begin, class Describe = std::nullptr_t>
[[nodiscard]] int ask_session(sluice_session* session, std::uint64_t tag, Begin begin,
                              Describe describe = nullptr) {
  const auto fill = [=](Event& event, auto outcome) {
    if (!outcome) return event.fail(outcome.error());
    if constexpr (!std::is_null_pointer_v<Describe>) describe(event, *std::move(outcome));
  };
  return guarded(
      [&] { given(session).queue->submit(tag, [&] { return begin(session->object); }, fill); });
}

}  // namespace sluice::c
