// A call of gRPC, or a plain request of HTTP, and the service that answers it. One thread uses
// both.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "engine/listener/caller.h"
#include "tools/listeners/etcd/net/login.h"
#include "tools/listeners/etcd/net/memory.h"
#include "tools/listeners/etcd/net/traffic.h"

namespace sluice::etcd::net {

inline constexpr std::uint64_t kMsNs = 1'000'000;
/// etcd's default. A longer message is refused as soon as its length has arrived.
inline constexpr std::size_t kMessageBytesMax = 3u << 19;
/// A message follows one byte of flags and four of its length.
inline constexpr std::size_t kPrefixBytes = 5;

[[nodiscard]] inline std::size_t length_in(std::string_view prefix) {
  std::size_t length = 0;
  for (const char byte : prefix.substr(1, 4))
    length = length << 8 | static_cast<std::uint8_t>(byte);
  return length;
}

/// While memory is tight, a call is reset if it holds so much and stands still so long.
inline constexpr std::size_t kStalledBytesMin = 4096;
inline constexpr std::uint64_t kStalledNs = 2000 * kMsNs;

/// The memory of a call itself, and of its stream in nghttp2.
inline constexpr std::size_t kCallBytes = 1024;

/// The status codes of gRPC.
enum class Code : std::uint8_t {
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kUnauthenticated = 16,
};

inline constexpr std::string_view kTooManyRequests = "etcdserver: too many requests";
inline constexpr std::string_view kServerStopped = "etcdserver: server stopped";

class JsonCall;
class Peer;
class Session;

/// It may outlive its connection. Its functions do nothing when it is not open, and call nothing
/// of the Service but on_failure().
class Call {
 public:
  Call(Session& session, Memory& memory, std::int32_t id);
  ~Call();
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  /// Returns false after finish(), and if the client has cancelled the call or is gone.
  [[nodiscard]] bool is_open() const { return session_ != nullptr && !finished_; }
  [[nodiscard]] bool is_json() const { return json_ != nullptr; }
  /// Returns the user with its current rights. nullptr: it is not admitted, or the call is closed.
  [[nodiscard]] const std::shared_ptr<const Caller>& caller() const;
  /// Precondition: is_open().
  [[nodiscard]] Peer& peer() const;
  /// Returns true if the client asked to be refused while there is no leader.
  [[nodiscard]] bool needs_leader() const { return needs_leader_; }
  [[nodiscard]] std::size_t unsent_bytes() const { return output_.size() - sent_bytes_; }

  /// Sends one message, which is `head` and then `rest`.
  void send(std::string_view head, std::string_view rest = {});
  /// The same without a copy. The message follows kPrefixBytes of any content.
  void send_prefixed(std::string bytes);
  /// Ends the call after its messages.
  void finish(Code code = Code::kOk, std::string_view text = {});
  /// Answers a plain request. `type` is a literal.
  void answer_http(std::uint16_t status, std::string_view body,
                   const char* type = "application/json");
  [[nodiscard]] std::string_view content_type() const { return content_type_; }
  /// Returns a pointer that expires when the call is no longer open. Any thread may test it.
  [[nodiscard]] std::weak_ptr<const void> while_open();
  /// Counts this call in Service::traffic, until it ends. Precondition: it is open.
  void begin_counting();
  /// Counts a copy of the request that the service keeps, until it answers.
  void hold(std::size_t size_bytes);

  std::string target;  // of a GET request: the path and its query

  std::string token;  // from a header, cut at kTokenBytesMax

  // The service sets these.
  std::shared_ptr<Login> login;  // of the token; nullptr: the user is that of the connection
  std::uint8_t method = 0;
  bool streams = false;  // the client may send more than one message
  std::uint32_t message_bytes_max = kMessageBytesMax;
  bool input_has_ended = false;
  std::uint32_t unanswered_count = 0;  // of its messages

 private:
  friend class Session;
  friend class Http1;
  friend class Http2;
  friend class JsonCall;

  /// Moves the front of the output to `buffer`, and returns its size.
  std::size_t take_output(std::span<std::uint8_t> buffer);
  /// Completes the message whose prefix begins at `offset` of the output.
  void end_message(std::size_t offset);
  /// Returns true if the call must give its memory back.
  [[nodiscard]] bool is_stalled(std::uint64_t now_ns) const;
  void detach();
  void count_memory();
  void end_counting(Code code, std::uint64_t now_ns);

  Session* session_;
  Memory& memory_;
  const std::int32_t id_;
  std::uint64_t deadline_ns_ = 0;  // 0: none
  std::uint64_t progress_ns_ = 0;  // when it last moved bytes, or began to hold some
  const std::uint64_t began_ns_ = progress_ns_;
  MethodTraffic* traffic_ = nullptr;  // until the call ends
  const char* content_type_ = "application/json";
  bool needs_leader_ = false, is_grpc_ = false, is_post_ = false, is_get_ = false;
  bool is_known_ = false;  // the service has seen it
  bool has_message_ = false, has_headers_ = false, is_deferred_ = false, finished_ = false;
  std::uint32_t unread_count_ = 0;  // of messages since the output was last empty

  std::unique_ptr<JsonCall> json_;    // nullptr: it is no call of the gateway
  std::shared_ptr<const void> open_;  // for while_open()
  std::string input_;                 // the beginning of a message
  std::string output_;
  std::size_t sent_bytes_ = 0;
  std::size_t held_bytes_ = 0, counted_input_bytes_ = 0, counted_output_bytes_ = 0;
  Code code_ = Code::kOk;
  std::uint16_t http_status_ = 0;  // 0: the answer is one of gRPC
  std::string text_;               // of the status
};

using CallPtr = std::shared_ptr<Call>;

class Service {
 public:
  /// Returns the number for Call::method. The arguments of all functions are valid during the call.
  [[nodiscard]] virtual std::uint8_t method_of(std::string_view path) const = 0;
  /// A call of gRPC begins. The service may finish it.
  virtual void on_open(const CallPtr& call) = 0;
  virtual void on_message(const CallPtr& call, std::string_view message) = 0;
  /// The client of a call that streams sends no more messages.
  virtual void on_input_end(const CallPtr& call) = 0;
  /// A call that streams has no more unsent bytes. Only note it: do not use the call here.
  virtual void on_sent(Call& call) = 0;
  /// A call that streams is over.
  virtual void on_close(Call& call) = 0;
  /// A call is finished with an error. Only count it.
  virtual void on_failure(Code code) = 0;
  /// A plain GET request.
  virtual void on_get(const CallPtr& call) = 0;

  Traffic traffic;

 protected:
  ~Service() = default;
};

}  // namespace sluice::etcd::net
