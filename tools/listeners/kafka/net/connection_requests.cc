// The requests and answers of a connection.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "tools/listeners/kafka/net/connection.h"
#include "tools/listeners/kafka/net/listener.h"
#include "tools/listeners/kafka/protocol/finalized_features.h"
#include "tools/listeners/kafka/quotas.h"

namespace sluice::kafka {
namespace {

/// Of a request before the client is admitted.
constexpr std::size_t kStrangerBytesMax = 64u << 10;
/// Of the Produce requests that wait for their answers.
constexpr std::size_t kOverlapMax = 512;
constexpr std::size_t kOverlapBytesMax = 8u << 20;
/// A connection does not go to the shard of a partition with a larger Produce request, or after a
/// larger answer: a second core then matters more than a wake-up.
constexpr std::size_t kFollowedBytesMax = 128u << 10;
/// Nor with a larger Fetch request. Its many partitions share their wake-ups.
constexpr std::size_t kFollowedFetchBytesMax = 1024;
/// With more unsent bytes, no request begins.
constexpr std::size_t kUnsentBytesMax = 64u << 10;
/// An element of a request takes about so much memory, with its part of the answer.
constexpr std::size_t kElementBytes = 256;

/// The requests that the connection serves itself. They need no user.
constexpr std::array kOwnApis{ApiVersionsRequest::kApi, SaslHandshakeRequest::kApi,
                              SaslAuthenticateRequest::kApi};

template <class Request>
bool is(Slice request) {
  return request.size() >= 2 && Codec(request, 0, false).integer(0, 2) == Request::kApi.key;
}

template <class Request>
std::optional<Request> decoded(Slice request) {
  const std::optional<RequestHeader> header = take_header(request);
  Request body;
  const bool is_valid = header && take_tagged_fields(request, Request::kApi, header->version) &&
                        decode(request, header->version, body);
  return is_valid ? std::optional(std::move(body)) : std::nullopt;
}

}  // namespace

/// Any thread may end it. It reaches its connection by the mailbox.
class Connection::Request final : public Exchange {
 public:
  Request(Connection& connection, std::uint64_t slot)
      : mailbox_(connection.loop_->mailbox()),
        closed_(connection.closed_),
        connection_(&connection),
        slot_(slot) {}
  ~Request() override { end(Slot::State::kDropped, {}, nullptr); }

  void finish(Encoded body, std::shared_ptr<const void> owner) override {
    end(Slot::State::kAnswered, std::move(body), std::move(owner));
  }
  bool abandoned() const override { return *closed_; }
  // While the slot is open, the connection stays on the handler's thread.
  void expect_retry(GroupId group) override {
    if (!*closed_) connection_->expect_retry(group, slot_);
  }
  bool passes_retry(GroupId group) const override {
    if (*closed_) return false;
    const auto retry = connection_->retries_.find(group);
    return retry != connection_->retries_.end() && retry->second < slot_;
  }

  // A Produce request lives until each batch has an outcome, so these cover the batches' copies.
  std::optional<Hold> producing;  // of Listener::producing()
  std::optional<Hold> inherited;  // of Listener::memory(), after its connection has closed

 private:
  void end(Slot::State state, Encoded body, std::shared_ptr<const void> owner) {
    if (ended_.exchange(true)) return;
    mailbox_->post([closed = closed_, connection = connection_, number = slot_, state,
                    body = std::move(body), owner = std::move(owner)]() mutable {
      if (*closed) return;  // otherwise the connection exists
      Slot& slot = connection->slots_[number - connection->first_slot_];
      slot.state = state;
      slot.body = std::move(body);
      slot.owner = std::move(owner);
      connection->touch();
    });
  }

  const std::shared_ptr<listeners::Mailbox> mailbox_;
  const std::shared_ptr<std::atomic<bool>> closed_;
  Connection* const connection_;
  const std::uint64_t slot_;
  std::atomic<bool> ended_ = false;
};

void Connection::refuse(std::string_view why) {
  if (!std::exchange(refused_, true)) listener_->note_refusal(address_, why);
}

void Connection::expect_retry(GroupId group, std::uint64_t slot) {
  std::uint64_t& first = retries_.try_emplace(group, slot).first->second;
  first = std::min(first, slot);
  refuse("a partition had no room for its batch, and later ones must not pass the retry");
}

bool Connection::admit() {
  caller_ = gate_->caller();
  admitted_ = caller_ != nullptr;
  if (!admitted_) refuse(gate_->refusal());
  return admitted_;
}

void Connection::charge(std::uint32_t requests, std::size_t size_bytes) {
  if (!admitted_) return;
  pause_until(gate_->charge(requests, size_bytes, loop_->now_ns()));
}

void Connection::pause_until(std::uint64_t until_ns) {
  if (until_ns <= std::max(paused_until_ns_, loop_->now_ns())) return;
  paused_until_ns_ = until_ns;
  loop_->cancel(resume_);
  resume_ = loop_->at(until_ns, [this] { touch(); });
}

/// It looks again each second, so that a raised quota soon counts.
bool Connection::waits_for_quota(Slice request) {
  constexpr std::uint64_t kPauseNsMax = 1'000'000'000;
  if (!admitted_ || caller_->quotas() == nullptr) return false;
  if (!admit()) return true;
  const std::uint64_t now_ns = loop_->now_ns();
  const Quota quota = is<ProduceRequest>(request) ? Quota::kProducedBytes
                      : is<FetchRequest>(request) ? Quota::kFetchedBytes
                                                  : Quota::kRequestTime;
  const std::uint64_t wait_ns =
      std::max(caller_->spend(quota, 0, now_ns), caller_->spend(Quota::kRequestTime, 0, now_ns));
  if (wait_ns == 0) return false;
  pause_until(now_ns + std::min(wait_ns, kPauseNsMax));
  return true;
}

bool Connection::may_begin(bool produces) const {
  if (output_.unsent_bytes() > kUnsentBytesMax || loop_->now_ns() < paused_until_ns_) return false;
  return slots_.empty() || (produces && producing_ && slots_.size() < kOverlapMax &&
                            slot_bytes_ < kOverlapBytesMax && !listener_->memory()->is_full());
}

void Connection::begin_requests() {
  while (!refused_) {
    const std::size_t announced = input_.announced_bytes().value_or(0);
    if (announced > kRequestBytesMax) {
      return refuse(fmt::format("it announced a request of {} bytes, and the limit is {}",
                                announced, kRequestBytesMax));
    }
    if (announced > kStrangerBytesMax && !admitted_ && !admit()) return;
    const std::optional<Slice> request = input_.request();
    if (!request) return;
    has_request_ = true;
    if (!listener_->has_time()) return listener_->defer(id_);
    const bool produces = is<ProduceRequest>(*request);
    // A producer keeps its overdraft until its request may begin. Otherwise one connection after
    // the other would fill a large buffer.
    if (!produces) end_overdraft();
    const std::optional<std::size_t> thread = thread_for(*request);
    if (!thread) return;
    if (*thread != listener_->thread()) return move_to(*thread);
    if (produces && !listener_->may_produce()) return listener_->hold_back(id_);
    end_overdraft();
    if (!may_begin(produces) || waits_for_quota(*request)) return;
    progress_ns_ = loop_->now_ns();
    input_.consume(kSizeBytes + request->size());
    is_placed_ = false;
    if (bare_tokens_ && gate_->logs_in()) {
      begin_token(*request);
    } else {
      begin_request(*request);
    }
    charge(1, request->size());
  }
}

/// Returns nothing if the client is not admitted, or if the connection is parked.
std::optional<std::size_t> Connection::thread_for(Slice request) {
  const bool produces = is<ProduceRequest>(request);
  if ((!produces && !is<FetchRequest>(request)) || (bare_tokens_ && gate_->logs_in()))
    return listener_->control_thread();
  if (!admitted_ && !admit()) return std::nullopt;
  using enum Placement::Role;
  if (!place_) place_.emplace(listener_->shared().placement, produces ? kProducer : kConsumer);
  if (!listener_->locate() || std::exchange(is_placed_, true)) return place_->shard();
  if (produces) {
    place_->on_produce(!slots_.empty() || !output_.empty(), [&] { return locate(request); });
    return place_->shard();
  }
  FetchPlace place = locate_fetch(request);
  place_->on_fetch(place.shard);
  if (place.ends.empty()) return place_->shard();
  parked_ns_ = loop_->now_ns();
  leave();
  listener_->park(id_, std::move(place));
  return std::nullopt;
}

std::optional<std::size_t> Connection::locate(Slice request) const {
  if (request.size() > kFollowedBytesMax || listener_->shared().options.shards == 1)
    return std::nullopt;
  const auto body = decoded<ProduceRequest>(request);
  return body ? listener_->locate()(*body) : std::nullopt;
}

FetchPlace Connection::locate_fetch(Slice request) const {
  const bool is_alone = slots_.empty() && output_.empty() && !receive_.pending() && !input_ended_ &&
                        input_.size_bytes() == kSizeBytes + request.size();
  // A larger buffer must stay within the reach of the sweeps.
  if (!is_alone || input_.capacity_bytes() > InputBuffer::kSmallBytes ||
      request.size() > kFollowedFetchBytesMax || answer_bytes_ > kFollowedBytesMax ||
      listener_->shared().options.shards == 1)
    return {};
  const auto body = decoded<FetchRequest>(request);
  const std::shared_ptr<const Caller> caller = gate_->caller();
  return body && caller != nullptr ? listener_->locate_fetch()(*body, *caller) : FetchPlace{};
}

/// Does nothing while it has answers to send. It is advanced again after each of them.
void Connection::move_to(std::size_t thread) {
  if (!slots_.empty() || !output_.empty() || receive_.pending()) return;
  leave();
  listener_->pass_on(id_, thread);
}

void Connection::leave() {
  loop_->cancel(std::exchange(resume_, {}));
  count_memory();
  moves_ = true;
}

const Api* Connection::find_api(std::int16_t key) const {
  const auto& routes = listener_->dispatcher().routes();
  if (const auto route = routes.find(key); route != routes.end()) return &route->second.api;
  const auto own = std::ranges::find(kOwnApis, key, &Api::key);
  return own == kOwnApis.end() ? nullptr : &*own;
}

void Connection::begin_request(Slice request) {
  std::optional<RequestHeader> header = take_header(request);
  if (!header) return refuse("it sent a request without a header");
  const std::int16_t version = header->version;
  const Api* const api = find_api(header->key);
  if (api == nullptr)
    return refuse(
        fmt::format("it sent a request with key {}, which is not supported", header->key));
  const bool asks_versions = api->key == ApiVersionsRequest::kApi.key;
  const bool is_own = std::ranges::find(kOwnApis, api->key, &Api::key) != kOwnApis.end();
  producing_ = api->key == ProduceRequest::kApi.key;
  const Slot slot{
      .correlation_id = header->correlation_id,
      .form = version >= api->flexible_from && !asks_versions ? Form::kFlexible : Form::kPlain,
      .is_login = is_own && !asks_versions};
  if (version < api->version_min || version > api->version_max) {
    // No other answer has a form that each version understands.
    if (!asks_versions) {
      return refuse(fmt::format("it sent {} in version {}, and {} to {} are supported", api->name,
                                version, api->version_min, api->version_max));
    }
    header->version = 0;
    return open_slot(slot, std::move(*header)).answer(versions(ErrorCode::kUnsupportedVersion));
  }
  if (!is_own && !admit()) return;
  if (!take_tagged_fields(request, *api, version) ||
      !handle(*api, request, open_slot(slot, std::move(*header)))) {
    refuse(fmt::format("its request {} of version {} is malformed, or has more than {} elements",
                       api->name, version, Codec::kElementsMax));
  }
}

bool Connection::handle(const Api& api, Slice body, const Call& call) {
  if (api.key == ApiVersionsRequest::kApi.key) {
    // The request only names the client's software.
    ApiVersionsResponse response = versions(ErrorCode::kNone);
    add_features(call.version(), response);
    call.answer(response);
  } else if (api.key == SaslHandshakeRequest::kApi.key) {
    SaslHandshakeRequest request;
    if (!decode(body, call.version(), request)) return false;
    bare_tokens_ = call.version() == 0;
    gate_->handshake(request, call);
  } else if (api.key == SaslAuthenticateRequest::kApi.key) {
    SaslAuthenticateRequest request;
    if (!decode(body, call.version(), request)) return false;
    gate_->authenticate(request, call);
  } else {
    Codec codec(body, call.version(), call.version() >= api.flexible_from);
    const Caller& caller = call.caller();
    const std::uint64_t began_ns = caller.quotas() != nullptr ? quota_clock_ns() : 0;
    if (began_ns != 0 && producing_)
      (void)caller.spend(Quota::kProducedBytes, body.size(), began_ns);
    listener_->dispatcher().routes().at(api.key).handle(codec, call);
    if (began_ns != 0) spend_request_time(caller, began_ns);
    count_request(body.size() - codec.rest().size() + kElementBytes * codec.elements_read());
    return codec.ok();
  }
  return true;
}

void Connection::begin_token(Slice token) {
  producing_ = false;
  gate_->authenticate({.auth_bytes = Bytes(text_of(token))},
                      open_slot({.form = Form::kToken, .is_login = true}, {}));
}

ApiVersionsResponse Connection::versions(ErrorCode error) const {
  ApiVersionsResponse response{.error_code = error};
  const auto add = [&](const Api& api) {
    response.api_keys.push_back({api.key, api.version_min, api.version_max});
  };
  for (const auto& [key, route] : listener_->dispatcher().routes()) add(route.api);
  for (const Api& api : kOwnApis) add(api);
  std::ranges::sort(response.api_keys, {}, &ApiVersionsResponse::Offer::api_key);
  return response;
}

Call Connection::open_slot(const Slot& slot, RequestHeader header) {
  auto request = std::make_shared<Request>(*this, first_slot_ + slots_.size());
  request->version = header.version;
  // The clock of this loop may be older than that of the loop that parked it.
  if (const std::uint64_t since_ns = std::exchange(parked_ns_, 0); since_ns != 0)
    request->waited_ns = loop_->now_ns() - std::min(since_ns, loop_->now_ns());
  request->client_id = std::move(header.client_id);
  request->host = address_.substr(0, address_.rfind(':'));
  request->caller = caller_;
  request->connected_ns = connected_ns_;
  slots_.emplace_back(slot).request = request;
  return Call(std::move(request));
}

/// Precondition: the Call of the last slot exists.
void Connection::count_request(std::size_t size_bytes) {
  Slot& slot = slots_.back();
  slot.held_bytes = size_bytes;
  slot_bytes_ += size_bytes;
  if (producing_) slot.request.lock()->producing.emplace(listener_->producing()).set(size_bytes);
  count_memory();
}

/// Batches are appended although their client has gone: that is usual with acks=0.
void Connection::abandon_slots() {
  if (!producing_) return;
  for (Slot& slot : slots_) {
    const std::shared_ptr<Request> request = slot.request.lock();
    if (request == nullptr) continue;
    request->inherited.emplace(listener_->memory()).set(slot.held_bytes);
    slot_bytes_ -= std::exchange(slot.held_bytes, 0);
  }
  count_memory();
}

void Connection::write_answers() {
  // A dropped request stays in front, so that no later answer passes it.
  for (; !slots_.empty() && slots_.front().state == Slot::State::kAnswered; ++first_slot_) {
    if (slots_.front().body.size_bytes() > 0) write_answer(slots_.front());
    slot_bytes_ -= slots_.front().held_bytes;
    slots_.pop_front();
    if (!send_.pending()) progress_ns_ = loop_->now_ns();
  }
  if (slots_.empty() || slots_.front().state != Slot::State::kDropped) return;
  refused_ = true;
  if (output_.empty()) close("");
}

void Connection::write_answer(Slot& slot) {
  // Both answers of a login begin with their error code.
  const bool failed = slot.is_login && !slot.body.bytes.starts_with(std::string_view("\0\0", 2));
  if (failed) refuse("its login failed");
  Encoded head;
  Codec codec(head, 0, /*flexible=*/true);
  if (slot.form == Form::kToken) {
    SaslAuthenticateResponse response;
    if (failed || !decode(slice_of(slot.body.bytes), 0, response)) return;
    slot.body = {.bytes = std::move(response.auth_bytes)};
    codec.integer(slot.body.size_bytes(), kSizeBytes);
  } else {
    const bool flexible = slot.form == Form::kFlexible;
    codec.integer(sizeof slot.correlation_id + (flexible ? 1 : 0) + slot.body.size_bytes(),
                  kSizeBytes);
    code(codec, slot.correlation_id);
    if (flexible) codec.tagged_fields();
  }
  output_.add(head.bytes);
  output_.add(slot.body, std::move(slot.owner));
  answer_bytes_ = slot.body.size_bytes();
  charge(0, answer_bytes_);
}

}  // namespace sluice::kafka
