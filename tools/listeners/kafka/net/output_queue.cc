#include "tools/listeners/kafka/net/output_queue.h"

#include <algorithm>
#include <climits>
#include <utility>

namespace sluice::kafka {

void OutputQueue::add(std::string_view bytes) {
  next_.message.bytes.append(bytes);
  unsent_bytes_ += bytes.size();
}

void OutputQueue::add(const Encoded& message, std::shared_ptr<const void> owner) {
  for (const Encoded::Insert& insert : message.inserts)
    next_.message.inserts.push_back({next_.message.bytes.size() + insert.at, insert.slice});
  if (!message.inserts.empty()) next_.owners.push_back(std::move(owner));
  unsent_bytes_ += message.inserted_bytes;
  add(message.bytes);
}

std::span<const iovec> OutputQueue::slices() {
  if (slices_.empty()) {
    std::swap(sending_, next_);
    sending_.message.for_each_slice([this](Slice slice) {
      slices_.push_back({const_cast<std::byte*>(slice.data()), slice.size()});
    });
  }
  const std::span<const iovec> left = std::span(slices_).subspan(first_slice_);
  return left.first(std::min<std::size_t>(left.size(), IOV_MAX));
}

void OutputQueue::sent(std::size_t size_bytes) {
  unsent_bytes_ -= size_bytes;
  while (size_bytes > 0) {
    iovec& slice = slices_[first_slice_];
    const std::size_t part = std::min(size_bytes, slice.iov_len);
    slice = {static_cast<char*>(slice.iov_base) + part, slice.iov_len - part};
    size_bytes -= part;
    if (slice.iov_len == 0) ++first_slice_;
  }
  if (first_slice_ < slices_.size()) return;
  std::exchange(sending_, {});  // an assignment would keep the memory of the bytes
  slices_.clear();
  first_slice_ = 0;
}

}  // namespace sluice::kafka
