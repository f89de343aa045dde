#include "tools/listeners/common/port.h"

#include <cerrno>

namespace sluice::listeners {

void Port::close() {
  state_ = State::kClosed;
  accept_.pending() ? loop_.io().cancel(accept_) : close_socket();
}

void Port::close_socket() {
  if (socket_ != io::Handle::kNone) loop_.io().close(std::exchange(socket_, io::Handle::kNone));
}

void Port::on_accept(std::int32_t result) {
  constexpr std::uint64_t kPauseNs = 100 * kMsNs;
  if (state_ == State::kClosed) {
    if (result >= 0) loop_.io().close(io::Handle{result});
    return close_socket();
  }
  if (result >= 0) return on_socket_(io::Handle{result});
  if (result == -ECANCELED || result == -ECONNABORTED) return;
  // Without a free descriptor the loop would spin.
  refusals_.note_failed_accept(loop_.now_ns(), -result);
  state_ = State::kPaused;
  loop_.at(loop_.now_ns() + kPauseNs, [this] {
    if (state_ == State::kPaused) state_ = State::kOpen;
  });
}

}  // namespace sluice::listeners
