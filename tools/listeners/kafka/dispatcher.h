// The handlers of requests, by their key. Each thread has its own. ApiVersions offers exactly the
// requests that have a route on the control thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "tools/listeners/kafka/call.h"
#include "tools/listeners/kafka/protocol/codec.h"

namespace sluice::kafka {

class Dispatcher {
 public:
  struct Route {
    Api api;
    /// Decodes the body, and calls the handler unless the body is malformed. Empty: the shards
    /// serve the request.
    std::function<void(Codec& body, const Call& call)> handle;
  };

  /// Sets the handler of a request, before the listener starts:
  ///
  ///   dispatcher.on<HeartbeatRequest>([](HeartbeatRequest request, const Call& call) {
  ///     call.answer(HeartbeatResponse{.error_code = ErrorCode::kUnknownMemberId});
  ///   });
  ///
  /// A handler runs on the dispatcher's thread, and must not block. The caller is logged in, but
  /// the handler checks its rights. Records in the request are valid until the handler returns.
  template <class Request, class Handler>
  void on(Handler handler) {
    const auto handle = [handler](Codec& body, const Call& call) {
      Request request;
      code(body, request);
      if (body.ok()) handler(std::move(request), call);
    };
    routes_[Request::kApi.key] = {Request::kApi, handle};
  }

  /// For the control thread: offers a request that has its handlers on the shards.
  template <class Request>
  void offer() {
    routes_[Request::kApi.key] = {Request::kApi, nullptr};
  }

  [[nodiscard]] const std::map<std::int16_t, Route>& routes() const { return routes_; }

 private:
  std::map<std::int16_t, Route> routes_;
};

}  // namespace sluice::kafka
