#include "tools/listeners/etcd/net/http1.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace sluice::etcd::net {
namespace {

constexpr std::size_t kHeadBytesMax = 16u << 10;

std::string_view reason_of(std::uint16_t status) {
  if (status == 200) return "OK";
  if (status == 403) return "Forbidden";
  if (status == 404) return "Not Found";
  return status == 503 ? "Service Unavailable" : "Bad Request";
}

}  // namespace

Http1::~Http1() {
  if (call_) call_->detach();
}

void Http1::receive(std::string_view bytes) {
  if (call_ || is_over_) return;
  const std::size_t searched = head_.size() - std::min<std::size_t>(head_.size(), 3);
  head_.append(bytes.substr(0, kHeadBytesMax - head_.size()));
  const bool is_whole = head_.find("\r\n\r\n", searched) != std::string::npos;
  if (!is_whole && head_.size() < kHeadBytesMax) return;

  call_ = std::make_shared<Call>(*this, memory_, 0);
  const std::string_view line = std::string_view(head_).substr(0, head_.find('\r'));
  const std::size_t path_end = line.find(" HTTP/1.", 4);
  if (!is_whole || !line.starts_with("GET ") || path_end == std::string_view::npos) {
    return call_->answer_http(
        400, R"({"error":"this port serves gRPC, and GET requests of up to 16 KiB"})");
  }
  if (const Peer::Refusal& refusal = peer_.admit(); refusal.code != Code::kOk) {
    return call_->answer_http(refusal.code == Code::kUnavailable ? 503 : 403,
                              R"({"error":"the client is not admitted"})");
  }
  peer_.count_request();
  call_->method = service_.method_of(line.substr(4, path_end - 4));
  service_.on_get(call_);
}

void Http1::produce(std::string& output, std::size_t) {
  if (is_over_ || !call_ || !call_->finished_) return;
  is_over_ = true;
  const std::uint16_t status = call_->http_status_ != 0 ? call_->http_status_ : std::uint16_t{503};
  fmt::format_to(std::back_inserter(output),
                 "HTTP/1.1 {} {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n"
                 "Connection: close\r\n\r\n{}",
                 status, reason_of(status), call_->output_.size(), call_->output_);
}

}  // namespace sluice::etcd::net
