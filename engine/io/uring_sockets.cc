// Sockets of UringIo: accept, connect, recv, send.
#include <algorithm>
#include <climits>

#include "engine/io/uring_io_impl.h"

namespace sluice::io {

// The new socket inherits its options from the listener.
void UringIo::accept(Completion& completion, Handle listener) {
  io_uring_sqe& sqe = begin(completion, Kind::kAccept);
  io_uring_prep_accept(&sqe, descriptor(listener), nullptr, nullptr, SOCK_CLOEXEC);
  name(sqe, completion);
}

void UringIo::connect(Completion& completion, const Endpoint& endpoint) {
  const Dialer::Id id = dialer_.begin(endpoint);
  if (const int fd = dialer_.socket(id); fd < 0)
    return begin_ready(completion, dialer_.end(id, fd));
  connect_next(begin(completion, Kind::kConnect, id), completion);
}

void UringIo::connect_next(io_uring_sqe& sqe, Completion& completion) {
  const Dialer::Id id = completion.io_state[kDetail];
  const Endpoint& address = dialer_.address(id);
  io_uring_prep_connect(&sqe, dialer_.socket(id), system_address(address), address.size_bytes);
  name(sqe, completion);
}

/// An attempt ended. True: another address of the same name is tried.
bool UringIo::connects_on(Completion& completion, std::int32_t result) {
  if (!dialer_.tries_next(completion.io_state[kDetail], result)) return false;
  connect_next(ring_->next_submission(), completion);
  return true;
}

void UringIo::recv(Completion& completion, Handle socket, std::span<std::byte> buffer) {
  recv_rest(completion, socket, buffer, 0);
}

void UringIo::recv_rest(Completion& completion, Handle socket, std::span<std::byte> buffer,
                        std::size_t lacking_bytes) {
  const bool gathers = before_recv(completion, socket, lacking_bytes);
  io_uring_sqe& sqe = begin(completion, Kind::kRecv);
  completion.io_state[kFd] = static_cast<std::uint64_t>(descriptor(socket));
  io_uring_prep_recv(&sqe, descriptor(socket), buffer.data(),
                     std::min(buffer.size(), kTransferBytesMax), 0);
  if (gathers && ring_->can_poll_first()) sqe.ioprio |= IORING_RECVSEND_POLL_FIRST;
  name(sqe, completion);
}

void UringIo::send(Completion& completion, Handle socket, std::span<const iovec> slices) {
  before_send(socket);
  if (slices.size() == 1) {
    io_uring_sqe& sqe = begin(completion, Kind::kSend);
    io_uring_prep_send(&sqe, descriptor(socket), slices[0].iov_base,
                       std::min(slices[0].iov_len, kTransferBytesMax), MSG_NOSIGNAL);
    name(sqe, completion);
    return;
  }
  const std::uint32_t index = take_slot();
  msghdr& message = *slots_[index];
  message = {};
  message.msg_iov = const_cast<iovec*>(slices.data());  // read only: this is a send
  message.msg_iovlen = std::min<std::size_t>(slices.size(), IOV_MAX);
  io_uring_sqe& sqe = begin(completion, Kind::kSendMessage, index);
  io_uring_prep_sendmsg(&sqe, descriptor(socket), &message, MSG_NOSIGNAL);
  name(sqe, completion);
}

}  // namespace sluice::io
