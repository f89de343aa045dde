#include "tools/listeners/etcd/net/call.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <utility>

#include "tools/listeners/etcd/gateway/json_call.h"
#include "tools/listeners/etcd/net/session.h"

namespace sluice::etcd::net {
namespace {

constexpr std::size_t kKeptOutputBytesMax = 4096;
constexpr std::size_t kStatusTextBytesMax = 1024;

/// The form of the header grpc-message.
std::string percent_encoded(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string encoded;
  for (const char letter : text.substr(0, kStatusTextBytesMax)) {
    const auto byte = static_cast<unsigned char>(letter);
    if (byte >= ' ' && byte <= '~' && byte != '%') {
      encoded += letter;
    } else {
      encoded += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return encoded;
}

}  // namespace

Call::Call(Session& session, Memory& memory, std::int32_t id)
    : session_(&session), memory_(memory), id_(id), progress_ns_(session.peer().now_ns()) {
  hold(kCallBytes);
}

Call::~Call() {
  memory_.change_request(counted_input_bytes_, 0);
  memory_.change_answer(counted_output_bytes_, 0);
}

const std::shared_ptr<const Caller>& Call::caller() const {
  const bool is_admitted = session_ != nullptr && session_->peer().admit().code == Code::kOk;
  if (!is_admitted) return kNoCaller;
  return login ? login->caller() : session_->peer().caller();
}

Peer& Call::peer() const { return session_->peer(); }

std::weak_ptr<const void> Call::while_open() {
  if (is_open() && !open_) open_ = std::make_shared<bool>();
  return open_;
}

void Call::send(std::string_view head, std::string_view rest) {
  if (!is_open()) return;
  if (sent_bytes_ > unsent_bytes()) output_.erase(0, std::exchange(sent_bytes_, 0));
  const std::size_t offset = output_.size();
  if (offset == 0) output_.reserve(kPrefixBytes + head.size() + rest.size());
  output_.append(kPrefixBytes, '\0').append(head).append(rest);
  end_message(offset);
}

void Call::send_prefixed(std::string bytes) {
  if (!is_open() || !output_.empty()) return send(std::string_view(bytes).substr(kPrefixBytes));
  output_ = std::move(bytes);
  end_message(0);
}

void Call::end_message(std::size_t offset) {
  const std::size_t size_bytes = output_.size() - offset - kPrefixBytes;
  if (size_bytes > std::numeric_limits<std::int32_t>::max()) {
    output_.resize(offset);
    output_.shrink_to_fit();
    return finish(Code::kResourceExhausted, "the answer is larger than 2 GiB");
  }
  for (std::size_t i = 0; i < kPrefixBytes; ++i)
    output_[offset + i] = static_cast<char>(std::uint64_t{size_bytes} >> (32 - 8 * i));
  if (offset == 0) progress_ns_ = session_->peer().now_ns();
  ++unread_count_;
  if (traffic_ != nullptr) traffic_->sent_bytes += size_bytes;
  count_memory();
  session_->on_output(*this);
}

void Call::finish(Code code, std::string_view text) {
  if (!is_open()) return;
  finished_ = true;
  open_ = nullptr;
  code_ = code;
  if (unsent_bytes() == 0) progress_ns_ = session_->peer().now_ns();
  end_counting(code, progress_ns_);
  // After a deadline, the service still has its copy of the request.
  if (code != Code::kDeadlineExceeded) held_bytes_ = kCallBytes;
  if (code != Code::kOk && json_) json_->on_failure(code, text);
  count_memory();
  if (code != Code::kOk) session_->service().on_failure(code);
  if (!text.empty()) text_ = percent_encoded(text);
  session_->on_output(*this);
}

void Call::answer_http(std::uint16_t status, std::string_view body, const char* type) {
  if (!is_open()) return;
  finished_ = true;
  open_ = nullptr;
  http_status_ = status;
  content_type_ = type;
  output_ = body;
  count_memory();
  session_->on_output(*this);
}

void Call::begin_counting() {
  traffic_ = &session_->service().traffic.methods[method];
  ++traffic_->started;
}

void Call::end_counting(Code code, std::uint64_t now_ns) {
  if (traffic_ == nullptr) return;
  std::exchange(traffic_, nullptr)->end_call(std::to_underlying(code), now_ns - began_ns_);
}

void Call::hold(std::size_t size_bytes) {
  held_bytes_ += size_bytes;
  count_memory();
}

std::size_t Call::take_output(std::span<std::uint8_t> buffer) {
  std::size_t size_bytes = std::min(buffer.size(), unsent_bytes());
  if (size_bytes == 0) return 0;
  if (json_) {
    size_bytes = json_->read(buffer);
  } else {
    std::memcpy(buffer.data(), output_.data() + sent_bytes_, size_bytes);
    sent_bytes_ += size_bytes;
  }
  progress_ns_ = session_->peer().now_ns();
  if (unsent_bytes() > 0) return size_bytes;
  sent_bytes_ = unread_count_ = 0;
  output_.clear();
  if (output_.capacity() > kKeptOutputBytesMax) output_.shrink_to_fit();
  count_memory();
  return size_bytes;
}

bool Call::is_stalled(std::uint64_t now_ns) const {
  const bool holds_memory = finished_ || counted_output_bytes_ >= kStalledBytesMin ||
                            !input_.empty() || (!streams && !has_message_);
  return holds_memory && memory_.is_tight() && now_ns - progress_ns_ > kStalledNs;
}

void Call::detach() {
  if (traffic_ != nullptr) end_counting(Code::kCancelled, session_->peer().now_ns());
  session_ = nullptr;
  open_ = nullptr;
  login = nullptr;
  if (json_) json_->drop_piece();
  std::string().swap(input_);
  std::string().swap(output_);
  sent_bytes_ = 0;
  count_memory();
}

void Call::count_memory() {
  const std::size_t input_bytes = held_bytes_ + (input_.empty() ? 0 : input_.capacity());
  const std::size_t output_bytes = output_.empty() ? 0 : output_.capacity();
  memory_.change_request(std::exchange(counted_input_bytes_, input_bytes), input_bytes);
  memory_.change_answer(std::exchange(counted_output_bytes_, output_bytes), output_bytes);
}

}  // namespace sluice::etcd::net
