#include "engine/upkeep/peer_copy.h"

#include <utility>

#include "engine/storage/lost_end.h"
#include "segments/number_file.h"

namespace sluice::upkeep {

PeerCopy::PeerCopy(Context& context, std::vector<segments::PeerDirectory> stored)
    : context_(context),
      stored_(std::move(stored)),
      file_(context.io, context.directory.substr(0, context.directory.rfind('/')),
            [this](std::int32_t result) { on_written(result); }) {}

void PeerCopy::tick() {
  if (file_.busy() || context_.peers.are(stored_) || context_.commit.full() ||
      context_.io.now_ns() < next_write_ns_) {
    return;
  }
  stored_ = context_.peers.all();
  const std::string path = storage::peers_path(context_.directory);
  file_.write(path.substr(path.rfind('/') + 1),
              segments::write_peers(context_.commit.log().options(), stored_));
}

void PeerCopy::on_written(std::int32_t result) {
  if (result >= 0) return;
  stored_.clear();
  next_write_ns_ = context_.io.now_ns() + 5 * kSecondNs;
}

}  // namespace sluice::upkeep
