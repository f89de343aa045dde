// One client's connection: it cuts the received bytes into requests, passes them to their handlers,
// and sends the answers in the order of the requests.
//
// Only Produce requests overlap. Any other request begins after all earlier answers, as in Kafka.
// The connection receives only while it has no complete request. So a client that sends too fast,
// or does not read, is stopped by TCP.
//
// Before each request, the connection moves to the thread that serves it: to its shard for Produce
// and Fetch, otherwise to the control thread. It moves only when all earlier answers are sent, so
// its requests keep their order.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "tools/listeners/common/loop.h"
#include "tools/listeners/kafka/data/fetch_place.h"
#include "tools/listeners/kafka/dispatcher.h"
#include "tools/listeners/kafka/gate.h"
#include "tools/listeners/kafka/net/input_buffer.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/net/output_queue.h"
#include "tools/listeners/kafka/net/placement.h"
#include "tools/listeners/kafka/protocol/request_header.h"
#include "wire/ids.h"

namespace sluice::kafka {

using listeners::kMsNs;
using listeners::Loop;

class Listener;

class Connection {
 public:
  static constexpr std::size_t kRequestBytesMax = 32u << 20;

  Connection(Listener& listener, std::uint64_t id, io::Handle socket);
  /// Precondition: has_ended(), or it is between two threads.
  ~Connection();

  /// The thread of `listener` takes the connection, after Listener::pass_on().
  void arrive(Listener& listener);
  /// Ends Listener::park(), and returns its next thread: `shard`, unless that has too many
  /// visitors.
  [[nodiscard]] std::size_t unpark(std::size_t shard);
  /// Does what can be done now. The listener calls it after Listener::touch().
  void advance();
  /// Looks at the time-outs and the user, and frees a buffer that is too large.
  void sweep();
  /// Ends the connection at once. `why` goes to the node's log, unless it is empty.
  void close(std::string_view why);

  /// Returns true if it is closed, and its operations have ended.
  [[nodiscard]] bool has_ended() const;
  /// Returns true until its first request that needs a user.
  [[nodiscard]] bool is_stranger() const { return !admitted_ && !*closed_; }
  /// Returns the bytes that close() would free.
  [[nodiscard]] std::size_t held_bytes() const;
  /// Returns the last time at which a request began, or bytes were sent.
  [[nodiscard]] std::uint64_t progress_ns() const { return progress_ns_; }

 private:
  class Request;
  enum class Form : std::uint8_t {
    kPlain,     // the header of the answer has only the correlation id
    kFlexible,  // and tagged fields
    kToken,     // a bare token of SASL, without a header
  };
  /// The place of a request's answer.
  struct Slot {
    std::int32_t correlation_id = 0;
    Form form = Form::kPlain;
    bool is_login = false;
    std::size_t held_bytes = 0;
    enum class State : std::uint8_t { kWaits, kAnswered, kDropped } state = State::kWaits;
    Encoded body{};
    std::shared_ptr<const void> owner{};
    std::weak_ptr<Request> request{};
  };

  // connection_requests.cc
  void begin_requests();
  [[nodiscard]] std::optional<std::size_t> thread_for(Slice request);
  [[nodiscard]] std::optional<std::size_t> locate(Slice request) const;
  [[nodiscard]] FetchPlace locate_fetch(Slice request) const;
  void move_to(std::size_t thread);
  void leave();
  [[nodiscard]] bool may_begin(bool is_produce) const;
  [[nodiscard]] bool admit();
  void begin_request(Slice request);
  void begin_token(Slice token);
  [[nodiscard]] const Api* find_api(std::int16_t key) const;
  [[nodiscard]] bool handle(const Api& api, Slice body, const Call& call);
  [[nodiscard]] ApiVersionsResponse versions(ErrorCode error) const;
  [[nodiscard]] Call open_slot(const Slot& slot, RequestHeader header);
  void count_request(std::size_t size_bytes);
  void abandon_slots();
  void write_answers();
  void write_answer(Slot& slot);
  void charge(std::uint32_t requests, std::size_t size_bytes);
  void pause_until(std::uint64_t until_ns);
  /// Returns true if the user is above a quota that `request` counts against.
  [[nodiscard]] bool waits_for_quota(Slice request);
  void refuse(std::string_view why);
  void expect_retry(GroupId group, std::uint64_t slot);

  // connection.cc
  void receive();
  [[nodiscard]] bool may_grow();
  void end_overdraft();
  void on_receive(std::int32_t result);
  void choose_transport();
  void send();
  void on_send(std::int32_t result);
  void touch();
  void count_memory();

  Listener* listener_;
  Loop* loop_;  // of the listener
  const std::uint64_t id_;
  const io::Handle socket_;
  const std::string address_;
  std::unique_ptr<Gate> gate_;
  TlsSocket* tls_ = nullptr;  // of the gate
  std::shared_ptr<const Caller> caller_;
  std::shared_ptr<std::atomic<bool>> closed_ = std::make_shared<std::atomic<bool>>(false);

  std::optional<Place> place_;  // from its first Produce or Fetch on

  InputBuffer input_;
  OutputQueue output_;
  Hold hold_;  // of the buffers and the slots

  std::deque<Slot> slots_;
  std::uint64_t first_slot_ = 0;  // the number of slots_.front()
  std::size_t slot_bytes_ = 0;
  bool producing_ = false;                    // the slots are of Produce requests
  std::map<GroupId, std::uint64_t> retries_;  // the first slot with Call::expect_retry()

  bool has_transport_ = false;
  bool has_request_ = false;
  bool admitted_ = false;
  bool bare_tokens_ = false;
  bool input_ended_ = false;  // complete requests are still served: acks=0 waits for nothing
  bool refused_ = false;      // it ends after the answers so far
  bool shrinks_ = false;
  bool touched_ = false;
  bool moves_ = false;      // it is between two threads
  bool is_placed_ = false;  // the place was chosen for the first request of the input
  bool wants_overdraft_ = false;
  std::size_t input_peak_bytes_ = 0;  // since the last sweep
  std::size_t answer_bytes_ = 0;      // of the last answer
  std::uint64_t parked_ns_ = 0;       // when the first request of the input began to wait, or 0
  std::uint64_t progress_ns_;
  const std::int64_t connected_ns_;  // unlike the loop's clock, it orders those of one round
  std::uint64_t paused_until_ns_ = 0;
  Loop::Timer resume_{};

  io::Completion receive_ = io::Completion::bind<&Connection::on_receive>(this);
  io::Completion send_ = io::Completion::bind<&Connection::on_send>(this);
};

}  // namespace sluice::kafka
