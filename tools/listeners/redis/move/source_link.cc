#include "tools/listeners/redis/move/source_link.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>

#include <algorithm>
#include <array>

#include "tools/listeners/common/tls_client.h"
#include "wire/check.h"

namespace sluice::redis {

SourceLink::SourceLink(const SourceOptions& options, std::function<bool()> is_stopping)
    : address_(options.address),
      silence_ms_max_(static_cast<int>(options.silence_ms_max)),
      is_stopping_(std::move(is_stopping)) {
  connect();
  if (options.has_tls) shake_hands(options);
  if (options.password.empty()) return;
  call({"AUTH", options.user.empty() ? "default" : options.user, options.password});
}

void SourceLink::fail(const std::string& problem) const {
  throw SourceError("the Redis at " + address_ + " " + problem);
}

void SourceLink::connect() {
  constexpr int kConnectMsMax = 10'000;
  std::vector<Address> addresses;
  try {
    addresses = resolve(address_);
  } catch (const Error& error) {
    throw SourceError(error.what());
  }
  int error = 0;
  for (const Address& address : addresses) {
    socket_ = begin_connect(address);
    error = socket_ ? ETIMEDOUT : errno;
    socklen_t size = sizeof error;
    if (socket_ && await(POLLOUT, kConnectMsMax))
      ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error == 0) return;
  }
  fail("cannot be reached: " + std::generic_category().message(error));
}

void SourceLink::shake_hands(const SourceOptions& options) {
  const auto context = listeners::make_client_context(options.cacert, options.cert, options.key);
  if (!context) throw SourceError(context.error());
  tls_ = listeners::make_client_connection(**context, socket_.get(), host_of(address_));
  while (true) {
    ERR_clear_error();
    const int result = SSL_connect(tls_.get());
    if (result == 1) return;
    await_or_fail(wanted_after(result, POLLIN));
  }
}

bool SourceLink::await(short events, int wait_ms) {
  constexpr int kStopCheckMs = 50;
  do {
    if (is_stopping_()) throw Error("stopped by a signal");
    pollfd wanted{socket_.get(), events, 0};
    if (::poll(&wanted, 1, std::min(wait_ms, kStopCheckMs)) > 0) return true;
    wait_ms -= kStopCheckMs;
  } while (wait_ms > 0);
  return false;
}

void SourceLink::await_or_fail(short events) {
  if (!await(events, silence_ms_max_)) fail("does not answer");
}

short SourceLink::wanted_after(long result, short events) const {
  const int number = errno;
  const int state = tls_ ? SSL_get_error(tls_.get(), static_cast<int>(result)) : SSL_ERROR_SYSCALL;
  if (state == SSL_ERROR_WANT_READ) return POLLIN;
  if (state == SSL_ERROR_WANT_WRITE) return POLLOUT;
  if (state == SSL_ERROR_SSL) {
    const long verdict = SSL_get_verify_result(tls_.get());
    const char* const reason = verdict != X509_V_OK ? X509_verify_cert_error_string(verdict)
                                                    : ERR_reason_error_string(ERR_get_error());
    fail(std::string("fails in TLS: ") + (reason != nullptr ? reason : "no reason is known"));
  }
  if (result == 0 || state != SSL_ERROR_SYSCALL) fail("has closed the connection");
  if (number != EAGAIN) fail("has lost the connection: " + std::generic_category().message(number));
  return events;
}

void SourceLink::send(std::string_view bytes) {
  while (!bytes.empty()) {
    ERR_clear_error();
    const long sent = tls_ ? SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size()))
                           : ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(sent));
    } else {
      await_or_fail(wanted_after(sent, POLLOUT));
    }
  }
}

bool SourceLink::receive_some(int wait_ms) {
  constexpr std::size_t kBytesMax = 448u << 10;
  std::array<char, 64u << 10> block;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  if (is_stopping_()) throw Error("stopped by a signal");
  for (std::size_t total = 0; total < kBytesMax;) {
    ERR_clear_error();
    const long got = tls_ ? SSL_read(tls_.get(), block.data(), static_cast<int>(block.size()))
                          : ::recv(socket_.get(), block.data(), block.size(), 0);
    if (got > 0) {
      input_.append({block.data(), static_cast<std::size_t>(got)});
      total += static_cast<std::size_t>(got);
    } else if (total > 0) {
      break;  // the next call reports an end
    } else if (!await(wanted_after(got, POLLIN), wait_ms)) {
      return false;
    }
  }
  return true;
}

void SourceLink::receive_more() {
  if (!receive_some(silence_ms_max_)) fail("does not answer");
}

void SourceLink::receive_part_of_reply() {
  constexpr std::size_t kReplyBytesMax = 1u << 20;
  if (input_.size() > kReplyBytesMax) fail("sends a reply of more than 1 MiB");
  receive_more();
}

std::string SourceLink::receive_line() {
  while (input_.empty() || input_.view().front() == '\n') {
    input_.empty() ? receive_more() : input_.consume(1);
  }
  while (!input_.view().contains("\r\n")) receive_part_of_reply();
  std::string line(input_.view().substr(0, input_.view().find("\r\n")));
  input_.consume(line.size() + 2);
  return line;
}

Value SourceLink::ask(const std::vector<std::string>& command) {
  send(encode_command(command));
  for (Value value;; receive_part_of_reply()) {
    std::string_view rest = input_.view();
    const Parsed parsed = parse_value(rest, value);
    if (parsed == Parsed::kMalformed) fail("does not speak Redis' protocol");
    if (parsed == Parsed::kPartial) continue;
    input_.consume(input_.size() - rest.size());
    return value;
  }
}

Value SourceLink::call(const std::vector<std::string>& command) {
  Value reply = ask(command);
  if (reply.is_error()) fail("refuses " + command.front() + ": " + reply.text);
  return reply;
}

}  // namespace sluice::redis
