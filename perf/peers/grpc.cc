#include "perf/peers/grpc.h"

#include <algorithm>
#include <new>
#include <stdexcept>
#include <utility>

namespace sluice::peers {
namespace {

constexpr std::size_t kFrameHeadBytes = 9, kSettingBytes = 6, kPrefixBytes = 5;
constexpr std::int64_t kFrameBytesMax = 16'384;
constexpr std::size_t kWindowBytes = 16u << 20;

void put_number(std::string& out, std::size_t number, unsigned bytes) {
  while (bytes-- > 0) out += static_cast<char>(number >> (8 * bytes));
}
std::uint32_t number_in(std::string_view bytes) {
  std::uint32_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<std::uint8_t>(byte);
  return number;
}

/// A field that joins the server's table (RFC 7541, 6.2.1). Both texts are shorter than 127 bytes.
void put_field(std::string& out, std::string_view name, std::string_view value) {
  out += '\x40';
  for (const std::string_view text : {name, value}) {
    put_number(out, text.size(), 1);
    out += text;
  }
}

}  // namespace

GrpcConnection::GrpcConnection(const std::string& address) : address_(address), socket_(address) {
  if (nghttp2_hd_inflate_new(&inflater_) != 0) throw std::bad_alloc();
  socket_.put(NGHTTP2_CLIENT_MAGIC);
  std::string settings;
  put_number(settings, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 2);
  put_number(settings, NGHTTP2_MAX_WINDOW_SIZE, 4);
  put_frame(NGHTTP2_SETTINGS, 0, 0, settings);
  put_window(0, kWindowBytes);
}

void GrpcConnection::put_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream,
                               std::string_view body) {
  std::string head;
  put_number(head, body.size(), 3);
  put_number(head, type, 1);
  put_number(head, flags, 1);
  put_number(head, stream, 4);
  socket_.put(head);
  socket_.put(body);
}

void GrpcConnection::put_window(std::uint32_t stream, std::size_t bytes) {
  std::string increment;
  put_number(increment, bytes, 4);
  put_frame(NGHTTP2_WINDOW_UPDATE, 0, stream, increment);
}

/// A repeated field is sent as its index, as Go's client does.
void GrpcConnection::put_headers(std::string_view path, std::uint32_t stream) {
  std::string block = "\x83\x86";  // POST, http
  if (path == path_) {
    block += "\xc1\xc0\xbf\xbe";  // the four newest fields of the table
  } else {
    path_ = path;
    put_field(block, ":path", path);
    put_field(block, ":authority", address_);
    put_field(block, "content-type", "application/grpc");
    put_field(block, "te", "trailers");
  }
  put_frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, stream, block);
}

void GrpcConnection::call(std::string_view path, std::string_view message, std::uint32_t tag) {
  const std::uint32_t stream = std::exchange(next_stream_, next_stream_ + 2);
  Call& call = calls_[stream];
  call.tag = tag;
  put_number(call.out, message.size(), kPrefixBytes);  // its first byte says: not compressed
  call.out += message;
  put_headers(path, stream);
  if (!unsent_.empty() || !put_data(stream, call)) unsent_.push_back(stream);
}

/// False: the rest waits for a window.
bool GrpcConnection::put_data(std::uint32_t stream, Call& call) {
  while (!call.out.empty()) {
    const std::int64_t bytes = std::min({std::ssize(call.out), kFrameBytesMax, window_bytes_,
                                         stream_window_bytes_ + call.credit_bytes});
    if (bytes <= 0) return false;
    const auto size = static_cast<std::size_t>(bytes);
    put_frame(NGHTTP2_DATA, size == call.out.size() ? NGHTTP2_FLAG_END_STREAM : NGHTTP2_FLAG_NONE,
              stream, {call.out.data(), size});
    call.out.erase(0, size);
    window_bytes_ -= bytes;
    call.credit_bytes -= bytes;
  }
  return true;
}

void GrpcConnection::send() {
  while (!unsent_.empty() && put_data(unsent_.front(), calls_.at(unsent_.front())))
    unsent_.pop_front();
  socket_.flush();
}

void GrpcConnection::receive() {
  socket_.fill();
  for (std::string_view in = socket_.in(); in.size() >= kFrameHeadBytes; in = socket_.in()) {
    const std::size_t size = number_in(in.substr(0, 3));
    if (in.size() < kFrameHeadBytes + size) return;
    on_frame(static_cast<std::uint8_t>(in[3]), static_cast<std::uint8_t>(in[4]),
             number_in(in.substr(5, 4)), in.substr(kFrameHeadBytes, size));
    socket_.take(kFrameHeadBytes + size);
  }
}

void GrpcConnection::on_frame(std::uint8_t type, std::uint8_t flags, std::uint32_t stream,
                              std::string_view body) {
  if ((flags & (NGHTTP2_FLAG_PADDED | NGHTTP2_FLAG_PRIORITY)) != 0 || type == NGHTTP2_CONTINUATION)
    throw std::runtime_error("the server uses padding, priorities or very long headers");
  const bool asks = (flags & NGHTTP2_FLAG_ACK) == 0;
  if (type == NGHTTP2_DATA) {
    on_data(stream, body);
  } else if (type == NGHTTP2_HEADERS) {
    on_headers(flags, stream, body);
  } else if (type == NGHTTP2_WINDOW_UPDATE) {
    if (stream == 0) window_bytes_ += number_in(body);
    if (calls_.contains(stream)) calls_[stream].credit_bytes += number_in(body);
  } else if (type == NGHTTP2_SETTINGS && asks) {
    for (; body.size() >= kSettingBytes; body.remove_prefix(kSettingBytes)) {
      if (number_in(body.substr(0, 2)) == NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE)
        stream_window_bytes_ = number_in(body.substr(2, 4));
    }
    put_frame(type, NGHTTP2_FLAG_ACK, 0, {});
  } else if (type == NGHTTP2_PING && asks) {
    put_frame(type, NGHTTP2_FLAG_ACK, 0, body);
  } else if (type == NGHTTP2_GOAWAY || (type == NGHTTP2_RST_STREAM && calls_.contains(stream))) {
    throw std::runtime_error("the server has ended a call or the connection");
  }
}

void GrpcConnection::on_data(std::uint32_t stream, std::string_view body) {
  received_bytes_ += body.size();
  if (received_bytes_ >= kWindowBytes / 2) put_window(0, std::exchange(received_bytes_, 0));
  Call& call = calls_.at(stream);
  call.received_bytes += body.size();
  if (call.received_bytes >= kWindowBytes)
    put_window(stream, std::exchange(call.received_bytes, 0));
  call.in += body;
  while (call.tag == kStreamTag && call.in.size() >= kPrefixBytes) {
    const std::size_t length = number_in(std::string_view(call.in).substr(1, 4));
    if (call.in.size() < kPrefixBytes + length) break;
    answers_.push_back({kStreamTag, call.in.substr(kPrefixBytes, length)});
    call.in.erase(0, kPrefixBytes + length);
  }
}

void GrpcConnection::on_headers(std::uint8_t flags, std::uint32_t stream, std::string_view block) {
  bool succeeded = false;
  std::string error;
  for (int found = 0; (found & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv field{};
    const ssize_t size = nghttp2_hd_inflate_hd2(inflater_, &field, &found,
                                                reinterpret_cast<const std::uint8_t*>(block.data()),
                                                block.size(), 1);
    if (size < 0) throw std::runtime_error(nghttp2_strerror(static_cast<int>(size)));
    block.remove_prefix(static_cast<std::size_t>(size));
    if ((found & NGHTTP2_HD_INFLATE_EMIT) == 0) continue;
    const std::string_view name(reinterpret_cast<const char*>(field.name), field.namelen);
    const std::string_view value(reinterpret_cast<const char*>(field.value), field.valuelen);
    if (name == "grpc-status") succeeded = value == "0";
    if (name == "grpc-message") error = value;
  }
  nghttp2_hd_inflate_end_headers(inflater_);
  if ((flags & NGHTTP2_FLAG_END_STREAM) == 0) return;
  Call& call = calls_.at(stream);
  if (!succeeded || call.in.size() < kPrefixBytes)
    throw std::runtime_error(error.empty() ? "a call without an answer" : error);
  answers_.push_back({call.tag, std::move(call.in.erase(0, kPrefixBytes))});
  calls_.erase(stream);
}

}  // namespace sluice::peers
