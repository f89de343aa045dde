// A node chooses between io_uring and epoll once, at its start. All its threads use the same.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "engine/config.h"
#include "engine/io/io.h"
#include "engine/io/make_io.h"
#include "engine/notice.h"

namespace sluice {

struct IoChoice {
  std::unique_ptr<io::Io> io;    // a small one, for the thread that starts the node
  std::optional<Notice> notice;  // if it is epoll: the reason and the cost
};

/// Error: one line with the reason and what to do.
[[nodiscard]] std::expected<IoChoice, std::string> choose_io(const Config& config);

/// Returns how many more descriptors than a ring an Io of this kind holds.
[[nodiscard]] std::uint64_t descriptors_beyond_a_ring(const io::Io& io);

/// The ring of a shard is larger than that of choose_io(), and the kernel can still refuse it.
[[nodiscard]] io::Backend backend_of_shards(const Config& config, const io::Io& chosen);
/// `error`: why there is no ring; 0: none was wanted.
[[nodiscard]] Notice epoll_notice(int error);

}  // namespace sluice
