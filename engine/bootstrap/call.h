// One frame to a node on a new connection, and the first frame that comes back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/io/io.h"
#include "engine/net/connection.h"

namespace sluice::bootstrap {

class Call : private net::Connection::Owner {
 public:
  /// Begins the call, which takes up to five seconds. `io` and `certificates` outlive it. Without
  /// certificates it speaks no TLS.
  Call(io::Io& io, std::string address, const tls::Context* certificates,
       std::vector<std::byte> request, std::function<void(const FrameView&)> on_answer);
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  [[nodiscard]] bool done() const {
    return !found_.pending() && !connected_.pending() && (!connection_ || connection_->gone());
  }
  /// Ends the call. It may be destroyed once it is gone().
  void stop() { io_.cancel(timer_); }
  [[nodiscard]] bool gone() const { return !timer_.pending() && done(); }
  /// For people, if the call is done and has brought no usable answer.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 protected:
  [[nodiscard]] io::Io& io() const { return io_; }

 private:
  using Taken = net::Connection::Taken;

  void on_timer(std::int32_t result);
  void on_found(std::int32_t result);
  void on_connected(std::int32_t result);
  Taken on_frame(net::Connection& connection, const FrameView& frame) override;
  void on_sent(net::Connection&) override {}
  void on_closing(net::Connection& connection) override;

  io::Io& io_;
  const std::string address_;
  const tls::Context* certificates_;
  const std::vector<std::byte> request_;
  std::function<void(const FrameView&)> on_answer_;
  io::Endpoint endpoint_;
  io::Completion timer_{io::Completion::bind<&Call::on_timer>(this)};
  io::Completion found_{io::Completion::bind<&Call::on_found>(this)};
  io::Completion connected_{io::Completion::bind<&Call::on_connected>(this)};
  std::optional<net::Connection> connection_;
  std::string problem_ = "it gives no answer";
};

/// For a caller that runs the Io itself.
class BlockingCall final : public Call {
 public:
  using Call::Call;
  /// Ends the call, and runs the Io until nothing of it is in flight.
  ~BlockingCall() override;
};

}  // namespace sluice::bootstrap
