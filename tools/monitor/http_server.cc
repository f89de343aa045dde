#include "tools/monitor/http_server.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <event2/util.h>
#include <fmt/format.h>
#include <netdb.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <deque>
#include <exception>
#include <thread>
#include <utility>

#include "engine/io/any_host.h"
#include "tools/cli/errors.h"
#include "wire/address.h"
#include "wire/check.h"

namespace sluice::tools {

class HttpServer::Loop {
 public:
  explicit Loop(Handler handler) : handler_(std::move(handler)) {}
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  ~Loop() {
    if (thread_.joinable()) {
      ends_ = true;
      SLUICE_CHECK(::eventfd_write(quit_, 1) == 0);
      thread_.join();
    }
    for (bufferevent* connection : connections_) bufferevent_decref(connection);
    if (http_ != nullptr) evhttp_free(http_);
    if (base_ != nullptr) event_base_free(base_);
    if (quit_ >= 0) ::close(quit_);
  }

  /// Returns the port. Empty: errno says why it cannot listen.
  std::string start(const addrinfo& address) {
    quit_ = ::eventfd(0, EFD_CLOEXEC);
    if (quit_ >= 0) base_ = event_base_new();
    if (base_ != nullptr) http_ = evhttp_new(base_);
    if (http_ == nullptr) return {};
    listener_ = listen_at(address);
    if (listener_ == nullptr || evhttp_bind_listener(http_, listener_) == nullptr) return {};
    // Without a free descriptor the loop would spin.
    evconnlistener_set_error_cb(listener_, [](evconnlistener*, void*) { ::poll(nullptr, 0, 100); });
    evhttp_set_allowed_methods(http_, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD);
    evhttp_set_max_headers_size(http_, kRequestBytesMax);
    evhttp_set_max_body_size(http_, 0);
    evhttp_set_timeout(http_, kSilenceSecondsMax);
    evhttp_set_bevcb(
        http_, [](event_base*, void* self) { return static_cast<Loop*>(self)->admit(); }, this);
    evhttp_set_gencb(
        http_, [](evhttp_request* one, void* self) { static_cast<Loop*>(self)->answer(one); },
        this);
    event_base_once(
        base_, quit_, EV_READ,
        [](int, short, void* self) { event_base_loopbreak(static_cast<Loop*>(self)->base_); }, this,
        nullptr);
    std::string chosen = port();
    thread_ = std::thread([this] {
      while (!ends_ && event_base_loop(base_, EVLOOP_ONCE) == 0) sweep();
    });
    return chosen;
  }

 private:
  static constexpr std::size_t kConnectionsMax = 32;
  static constexpr int kRequestBytesMax = 32 << 10;
  static constexpr std::size_t kUnreadBytesMax = std::size_t{2} * kRequestBytesMax;
  static constexpr int kSilenceSecondsMax = 10;

  /// nullptr: errno says why. evconnlistener_new_bind() would leave `[::]` to the sysctl.
  [[nodiscard]] evconnlistener* listen_at(const addrinfo& address) const {
    const int socket = ::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) return nullptr;
    io::take_ipv4_too(socket, address.ai_family);
    evconnlistener* listener = nullptr;
    if (evutil_make_listen_socket_reuseable(socket) == 0 &&
        ::bind(socket, address.ai_addr, address.ai_addrlen) == 0) {
      listener = evconnlistener_new(base_, nullptr, nullptr,
                                    LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, -1, socket);
    }
    if (listener == nullptr) ::close(socket);
    return listener;
  }

  [[nodiscard]] std::string port() const {
    sockaddr_storage own{};
    socklen_t size = sizeof own;
    auto* const address = reinterpret_cast<sockaddr*>(&own);
    std::array<char, NI_MAXSERV> text{};
    ::getsockname(evconnlistener_get_fd(listener_), address, &size);
    ::getnameinfo(address, size, nullptr, 0, text.data(), text.size(), NI_NUMERICSERV);
    return text.data();
  }

  /// libevent has no limit of connections, and the node needs its descriptors. The oldest
  /// connection makes way, so that idle ones cannot keep a probe out.
  bufferevent* admit() {
    bufferevent* const connection = bufferevent_socket_new(base_, -1, BEV_OPT_CLOSE_ON_FREE);
    if (connection == nullptr) return nullptr;
    bufferevent_incref(connection);
    connections_.push_back(connection);
    if (connections_.size() > kConnectionsMax) evconnlistener_disable(listener_);
    return connection;
  }

  /// True if libevent is done with the connection: it has cleared the callbacks.
  static bool is_closed(bufferevent* connection) {
    bufferevent_event_cb on_event = nullptr;
    bufferevent_getcb(connection, nullptr, nullptr, &on_event, nullptr);
    return on_event == nullptr;
  }

  /// Works in every state of a request, also while libevent does not read the socket.
  static void close(bufferevent* connection) {
    if (!is_closed(connection))
      bufferevent_trigger_event(connection, BEV_EVENT_READING | BEV_EVENT_ERROR, 0);
  }

  /// Runs after each round of the loop, in which a connection reads a few KiB at most. libevent has
  /// no limit for the size line of a chunk, or for pipelined requests. A watermark cannot replace
  /// this check: libevent spins if a full buffer has no whole line.
  void sweep() {
    std::erase_if(connections_, [](bufferevent* connection) {
      if (evbuffer_get_length(bufferevent_get_input(connection)) > kUnreadBytesMax)
        close(connection);
      const bool is_done = is_closed(connection);
      if (is_done) bufferevent_decref(connection);
      return is_done;
    });
    for (; connections_.size() > kConnectionsMax; connections_.pop_front()) {
      close(connections_.front());
      bufferevent_decref(connections_.front());
    }
    evconnlistener_enable(listener_);
  }

  void answer(evhttp_request* request) {
    const char* const path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));
    HttpAnswer answer;
    try {
      answer = ends_ ? HttpAnswer{503, "stops\n"} : handler_(path != nullptr ? path : "");
    } catch (const std::exception& error) {
      answer = {500, fmt::format("{}\n", error.what())};
    }
    evkeyvalq* const headers = evhttp_request_get_output_headers(request);
    evhttp_add_header(headers, "Content-Type", answer.type);
    evhttp_add_header(headers, "Cache-Control", "no-store");
    evhttp_add_header(headers, "X-Content-Type-Options", "nosniff");
    if (evhttp_request_get_command(request) == EVHTTP_REQ_GET) {
      evbuffer_add(evhttp_request_get_output_buffer(request), answer.body.data(),
                   answer.body.size());
    }
    evhttp_send_reply(request, answer.status, nullptr, nullptr);
  }

  Handler handler_;
  int quit_ = -1;  // eventfd
  std::atomic<bool> ends_ = false;
  event_base* base_ = nullptr;
  evhttp* http_ = nullptr;
  evconnlistener* listener_ = nullptr;    // belongs to http_
  std::deque<bufferevent*> connections_;  // oldest first, each with a reference
  std::thread thread_;
};

HttpServer::HttpServer(const std::string& address, Handler handler)
    : loop_(std::make_unique<Loop>(std::move(handler))) {
  if (!is_address(address, /*port_may_be_zero=*/true))
    throw UsageError(fmt::format("--metrics: \"{}\" is not of the form HOST:PORT", address));
  const std::size_t colon = address.rfind(':');
  const std::string host = address.substr(0, colon);
  const std::string bare =
      io::host_for_this_kernel(host.starts_with('[') ? host.substr(1, host.size() - 2) : host);
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(bare.c_str(), &address[colon + 1], &wanted, &found))
    throw Failure(fmt::format("--metrics: cannot resolve {}: {}", host, ::gai_strerror(error)));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
  const std::string port = loop_->start(*found);
  if (port.empty())
    throw Failure(fmt::format("cannot listen on {}: {}; name another --metrics address", address,
                              std::strerror(errno)));
  url_ = fmt::format("http://{}:{}/", host, port);
}

HttpServer::~HttpServer() = default;

}  // namespace sluice::tools
