#include "tools/listeners/etcd/store/command.h"

#include <bit>
#include <cstring>

namespace sluice::etcd {

static_assert(std::endian::native == std::endian::little);

void Command::encode(std::string& out) const {
  char header[kCommandHeaderBytes] = {kCommandFormat, static_cast<char>(kind)};
  std::memcpy(header + 2, &origin, sizeof origin);
  out.reserve(sizeof header + message.size());
  out.assign(header, sizeof header).append(message);
}

std::string Command::encode() const {
  std::string out;
  encode(out);
  return out;
}

std::optional<Command> Command::decode(std::string_view bytes) {
  if (bytes.size() < kCommandHeaderBytes || bytes[0] != kCommandFormat) return std::nullopt;
  Command command{.kind = static_cast<CommandKind>(bytes[1]),
                  .message = bytes.substr(kCommandHeaderBytes)};
  std::memcpy(&command.origin, bytes.data() + 2, sizeof command.origin);
  return command;
}

Answer Answer::decode(std::string_view reply) {
  if (reply.size() < kReplyHeaderBytes) return {Status::kMalformed, 0, {}};
  Answer answer{static_cast<Status>(reply[0]), 0, reply.substr(kReplyHeaderBytes)};
  std::memcpy(&answer.revision, reply.data() + 1, sizeof answer.revision);
  return answer;
}

}  // namespace sluice::etcd
