#include "engine/tls/spare_buffers.h"

#include <utility>

namespace sluice::tls {
namespace {

constexpr std::size_t kSpareBytesMax = 8u << 20;

/// A client may still send from an atexit handler, or from the destructor of a static object.
thread_local bool are_spares_destroyed = false;

struct Spares {
  ~Spares() { are_spares_destroyed = true; }

  std::vector<std::vector<std::byte>> buffers;  // the last one was used last
  std::size_t size_bytes = 0;
};
thread_local Spares spares;

}  // namespace

std::vector<std::byte> take_spare_buffer(std::size_t size_bytes) {
  std::vector<std::byte> buffer;
  if (!are_spares_destroyed && !spares.buffers.empty()) {
    buffer = std::move(spares.buffers.back());
    spares.buffers.pop_back();
    spares.size_bytes -= buffer.capacity();
  }
  buffer.clear();
  buffer.reserve(size_bytes);
  return buffer;
}

void keep_spare_buffer(std::vector<std::byte> buffer) {
  if (are_spares_destroyed || spares.size_bytes + buffer.capacity() > kSpareBytesMax) return;
  spares.size_bytes += buffer.capacity();
  spares.buffers.push_back(std::move(buffer));
}

}  // namespace sluice::tls
