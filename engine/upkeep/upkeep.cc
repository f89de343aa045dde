#include "engine/upkeep/upkeep.h"

#include <utility>

#include "engine/storage/index_files.h"
#include "engine/upkeep/batch_source.h"
#include "engine/upkeep/chain_check.h"
#include "engine/upkeep/digest_keeper.h"
#include "engine/upkeep/file_queue.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/rejoin.h"
#include "engine/upkeep/repairer.h"
#include "engine/upkeep/scrubber.h"
#include "engine/upkeep/span_reader.h"
#include "engine/upkeep/unfolder.h"

namespace sluice::upkeep {
namespace {

std::uint64_t bytes_behind_checkpoint(const group::Recovered& recovered) {
  std::uint64_t bytes = 0;
  for (const auto& [id, group] : recovered.groups) bytes += group.unfolded_bytes;
  return bytes;
}

std::vector<NodeId> nodes_in(const wire::PeerRepair& table) {
  std::vector<NodeId> nodes;
  if (table.nodes() == nullptr) return nodes;
  for (const std::uint32_t node : *table.nodes()) nodes.emplace_back(node);
  return nodes;
}

}  // namespace

struct Upkeep::Parts {
  Parts(Context& context, const group::Recovered& recovered)
      : files(context.io, storage::index_directory(context.directory)),
        keeper(context, files, recovered.summaries, bytes_behind_checkpoint(recovered)),
        scrubber(context, files, keeper, recovered.scrub_file),
        digests(context, files, keeper, scrubber, recovered.digests),
        spans(context, digests),
        unfolder(context, keeper, scrubber, spans),
        source(context, [this, &context](
                            const Message& own) { (void)repairer.on_answer(context.self, own); }),
        repairer(context, source),
        chains(context),
        rejoin(context, files, recovered.lost, recovered.cut_files) {}

  FileQueue files;
  IndexKeeper keeper;
  Scrubber scrubber;
  DigestKeeper digests;
  SpanReader spans;
  Unfolder unfolder;
  BatchSource source;
  Repairer repairer;
  ChainCheck chains;
  Rejoin rejoin;
};

Upkeep::Upkeep(Context context, const group::Recovered& recovered)
    : context_(std::move(context)), parts_(std::make_unique<Parts>(context_, recovered)) {}

Upkeep::~Upkeep() = default;

void Upkeep::on_chunk_closed(const segments::ChunkWrite& chunk) {
  parts_->keeper.on_chunk_closed(chunk);
}

void Upkeep::unfold() {
  parts_->unfolder.pump();
  parts_->spans.pump();
}

void Upkeep::tick() {
  if (stopping_) return;
  parts_->keeper.tick();
  parts_->digests.tick();
  parts_->spans.tick();
  parts_->unfolder.tick();
  parts_->scrubber.tick();
  parts_->repairer.tick();
  parts_->source.tick();
  parts_->chains.tick();
  parts_->rejoin.tick();
  holds_any_ = !context_.commit.obstacles().damage().empty();
}

bool Upkeep::on_frame(NodeId from, replication::Lane lane, const FrameView& frame) {
  const auto envelope = envelope_as<wire::PeerRepair>(frame);
  if (!envelope) return false;
  const wire::PeerRepair& table = **envelope;
  Message message{.number = table.number(),
                  .topic = table.topic(),
                  .is_answer = table.is_answer(),
                  .batches = frame.batches,
                  .terms_lost = table.terms_lost(),
                  .members_revision = table.members_revision(),
                  .lane = lane};
  if (table.items() != nullptr && table.items()->size() > 0) {
    message.items = {table.items()->Get(0), table.items()->size()};
  }
  if (!message.is_answer && message.items.size() > wire::kRepairItemsMax) return false;
  if (stopping_) return true;
  switch (message.topic) {
    case wire::RepairTopic::Batches:
      if (!message.is_answer) parts_->source.ask(from, message);
      if (message.is_answer && !parts_->repairer.on_answer(from, message)) return false;
      parts_->source.pump();
      break;
    case wire::RepairTopic::Checksums:
      message.is_answer ? parts_->chains.on_answer(from, message)
                        : parts_->chains.on_question(from, message);
      break;
    case wire::RepairTopic::Terms:
      message.is_answer ? parts_->rejoin.on_answer(from, message, nodes_in(table))
                        : parts_->rejoin.on_question(from, message);
      break;
    default:
      break;  // of a later program
  }
  return true;
}

bool Upkeep::holds(GroupId group) const { return parts_->repairer.holds_back(group); }

bool Upkeep::rejoins() const { return parts_->rejoin.is_under_way(); }

void Upkeep::read(Figures& figures) const {
  parts_->scrubber.read(figures);
  parts_->repairer.read(figures);
  parts_->chains.read(figures);
  parts_->rejoin.read(figures);
}

void Upkeep::stop() {
  stopping_ = true;
  parts_->keeper.stop();
  parts_->scrubber.stop();
  parts_->digests.stop();
  parts_->spans.stop();
  parts_->unfolder.stop();
  parts_->source.stop();
}

void Upkeep::end(bool clean) {
  if (clean) parts_->keeper.finish();
}

bool Upkeep::gone() const {
  return parts_->files.idle() && parts_->scrubber.gone() && parts_->digests.gone() &&
         parts_->spans.gone() && parts_->unfolder.gone() && parts_->source.gone();
}

}  // namespace sluice::upkeep
