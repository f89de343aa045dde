#include "tools/listeners/redis/child/channel.h"

#include <poll.h>

#include <array>

#include "tools/listeners/redis/error.h"

namespace sluice::redis {

void Channel::await(short events) {
  pollfd wanted{socket_.get(), events, 0};
  if (::poll(&wanted, 1, timeout_ms_) == 0) throw Error("Redis does not answer");
}

void Channel::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent >= 0) {
      bytes.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN) {
      await(POLLOUT);
    } else {
      throw_errno("writing to Redis failed");
    }
  }
}

void Channel::receive_more() {
  std::array<char, 64u << 10> block;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  while (true) {
    const ssize_t got = ::recv(socket_.get(), block.data(), block.size(), 0);
    if (got > 0) return input_.append({block.data(), static_cast<std::size_t>(got)});
    if (got == 0) throw Error("Redis has closed the connection");
    if (errno != EAGAIN) throw_errno("reading from Redis failed");
    await(POLLIN);
  }
}

void Channel::receive_part_of_reply() {
  constexpr std::size_t kReplyBytesMax = 4u << 20;
  if (input_.size() > kReplyBytesMax) throw Error("a reply of Redis has more than 4 MiB");
  receive_more();
}

void Channel::skip_empty_lines() {
  while (input_.empty() || input_.view().front() == '\n') {
    input_.empty() ? receive_more() : input_.consume(1);
  }
}

Value Channel::receive() {
  skip_empty_lines();
  for (Value value;; receive_part_of_reply()) {
    std::string_view rest = input_.view();
    const Parsed parsed = parse_value(rest, value);
    if (parsed == Parsed::kMalformed) throw Error("a reply of Redis is malformed");
    if (parsed == Parsed::kPartial) continue;
    input_.consume(input_.size() - rest.size());
    return value;
  }
}

std::string Channel::receive_line() {
  skip_empty_lines();
  while (!input_.view().contains("\r\n")) receive_part_of_reply();
  std::string line(input_.view().substr(0, input_.view().find("\r\n")));
  input_.consume(line.size() + 2);
  return line;
}

Value Channel::ask(const std::vector<std::string>& command) {
  send(encode_command(command));
  return receive();
}

Value Channel::call(const std::vector<std::string>& command) {
  Value reply = ask(command);
  if (reply.is_error()) throw Error("Redis refuses " + command.front() + ": " + reply.text);
  return reply;
}

}  // namespace sluice::redis
