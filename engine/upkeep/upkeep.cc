#include "engine/upkeep/upkeep.h"

#include <cerrno>
#include <cstring>
#include <utility>

#include "engine/storage/index_files.h"
#include "engine/upkeep/batch_source.h"
#include "engine/upkeep/chain_check.h"
#include "engine/upkeep/digest_keeper.h"
#include "engine/upkeep/file_queue.h"
#include "engine/upkeep/hold_limit.h"
#include "engine/upkeep/index_keeper.h"
#include "engine/upkeep/peer_copy.h"
#include "engine/upkeep/rejoin.h"
#include "engine/upkeep/repairer.h"
#include "engine/upkeep/run_finder.h"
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

/// The node must not lead or acknowledge past a gap, whether somebody reads it or not.
void want_gaps(const group::Recovered& recovered, Repairer& repairer) {
  for (const auto& [id, group] : recovered.groups) {
    for (std::size_t i = 0; i < group.index.recent_position(); ++i) {
      if (group.index.batch(i).is_gap()) repairer.expect(id, group.index.batch(i));
    }
  }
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
        finder(context),
        unfolder(context, keeper, scrubber, spans, finder),
        source(context, [this, &context](
                            const Message& own) { (void)repairer.on_answer(context.self, own); }),
        repairer(context, source),
        chains(context),
        rejoin(context, files, recovered.lost, recovered.cut_files, recovered.keeps_files),
        peers(context, recovered.peers_file),
        holds(context) {}

  FileQueue files;
  IndexKeeper keeper;
  Scrubber scrubber;
  DigestKeeper digests;
  SpanReader spans;
  RunFinder finder;
  Unfolder unfolder;
  BatchSource source;
  Repairer repairer;
  ChainCheck chains;
  Rejoin rejoin;
  PeerCopy peers;
  HoldLimit holds;
};

Upkeep::Upkeep(Context context, const group::Recovered& recovered)
    : context_(std::move(context)), parts_(std::make_unique<Parts>(context_, recovered)) {
  want_gaps(recovered, parts_->repairer);
}

Upkeep::~Upkeep() = default;

void Upkeep::start() { parts_->repairer.tick(); }

void Upkeep::on_chunk_closed(const segments::ChunkWrite& chunk) {
  parts_->keeper.on_chunk_closed(chunk);
}

void Upkeep::unfold() {
  parts_->unfolder.pump();
  parts_->spans.pump();
}

void Upkeep::tick() {
  if (stopping_) return;
  watch_files();
  parts_->keeper.tick();
  parts_->digests.tick();
  parts_->spans.tick();
  parts_->unfolder.tick();
  parts_->scrubber.tick();
  parts_->finder.tick();
  parts_->repairer.tick();
  parts_->source.tick();
  parts_->chains.tick();
  parts_->rejoin.tick();
  parts_->peers.tick();
  parts_->holds.tick();
  holds_any_ = !context_.commit.obstacles().damage().empty();
}

void Upkeep::watch_files() {
  if (const int error = context_.commit.files().take_ballast_error(); error != 0) {
    context_.tell({Notice::Level::kWarning, "unsuitable_disk",
                   "cannot make the files ballast-N in " + context_.directory + ": " +
                       std::strerror(error) +
                       "; without them, a trim may free nothing when the disk is full"});
  }
  if (parts_->files.take_removal()) {
    parts_->keeper.on_files_removed();
    parts_->scrubber.on_files_removed();
    parts_->digests.on_files_removed();
  }
  const bool lacks_room = context_.commit.full() && parts_->scrubber.owes_summaries();
  files_error_ = lacks_room ? ENOSPC : parts_->files.error();
  const bool fails = files_error_ != 0;
  if (fails == files_error_told_ || (fails && context_.io.now_ns() < next_files_notice_ns_)) return;
  files_error_told_ = fails;
  const std::string directory = storage::index_directory(context_.directory);
  if (!fails) {
    return context_.tell(
        {Notice::Level::kInfo, "index_writable", "writes into " + directory + " again"});
  }
  next_files_notice_ns_ = context_.io.now_ns() + 60 * kSecondNs;
  context_.tell({Notice::Level::kWarning, "index_unwritable",
                 "cannot write into " + directory + ": " + std::strerror(files_error_) +
                     ". No entry is lost, but starts and reads of old entries are slower, and the "
                     "node needs more memory"});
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
                  .lane = lane,
                  .in_pages = table.in_pages(),
                  .from_group = GroupId(table.from_group()),
                  .next_group = GroupId(table.next_group())};
  if (table.items() != nullptr && table.items()->size() > 0) {
    message.items = {table.items()->Get(0), table.items()->size()};
  }
  if (table.copies() != nullptr) message.copies = {table.copies()->data(), table.copies()->size()};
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

void Upkeep::begin_rejoin(bool is_lost) { parts_->rejoin.begin(is_lost); }

bool Upkeep::rejoins() const { return parts_->rejoin.is_under_way(); }

std::optional<TermBounds> Upkeep::bounds_of(GroupId group) const {
  return parts_->rejoin.bounds_of(group);
}

void Upkeep::read(Figures& figures) const {
  figures.add(Figure::kIndexUnwritable, files_error_ != 0);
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
  parts_->finder.stop();
  parts_->unfolder.stop();
  parts_->source.stop();
}

void Upkeep::end(bool clean) {
  if (clean) parts_->keeper.finish();
}

bool Upkeep::gone() const {
  return parts_->files.idle() && parts_->scrubber.gone() && parts_->digests.gone() &&
         parts_->spans.gone() && parts_->unfolder.gone() && parts_->source.gone() &&
         parts_->finder.gone() && parts_->peers.gone();
}

}  // namespace sluice::upkeep
