// What libFuzzer calls: one decoder of bytes that come from a socket, a disk or a person.
//
// A stranger computes the right checksum for any content, and a fuzzer does not. So this program
// has checksums of its own: each checksum field is right as it stands, and a hash of a payload is
// 0.
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "engine/catalogue/catalogue.h"
#include "engine/codec/compressor.h"
#include "engine/codec/decompressor.h"
#include "engine/group/producer_checkpoint.h"
#include "engine/group/remembered.h"
#include "engine/names/page.h"
#include "engine/session/ledger.h"
#include "engine/session/plan.h"
#include "engine/storage/admission_file.h"
#include "engine/storage/deleted_ends_file.h"
#include "engine/storage/directory_record.h"
#include "engine/storage/identity.h"
#include "engine/storage/identity_generated.h"
#include "engine/storage/identity_version_3.h"
#include "engine/storage/members_file.h"
#include "engine/storage/restore_mark.h"
#include "segments/chunk_builder.h"
#include "segments/chunk_check.h"
#include "segments/digest_builder.h"
#include "segments/manifest.h"
#include "segments/number_file.h"
#include "segments/segment_header.h"
#include "segments/snapshot_file.h"
#include "segments/summary.h"
#include "segments/summary_builder.h"
#include "tests/fuzz/access_decoders.h"
#include "tests/fuzz/etcd_connection.h"
#include "tests/fuzz/etcd_decoders.h"
#include "tests/fuzz/etcd_file.h"
#include "tests/fuzz/kafka_decoders.h"
#include "tests/fuzz/placement_decoders.h"
#include "tests/fuzz/redis_decoders.h"
#include "tests/segments/samples.h"
#include "tests/wire/follow_samples.h"
#include "tests/wire/messages_samples.h"
#include "tests/wire/version_3_samples.h"
#include "tools/backup/format.h"
#include "tools/cli/config_file.h"
#include "tools/cli/errors.h"
#include "tools/cli/text.h"
#include "tools/client/pipe_request.h"
#include "tools/postgres/history.h"
#include "tools/postgres/record.h"
#include "tools/postgres/wal_record.h"
#include "wire/batch.h"
#include "wire/certificate_name.h"
#include "wire/check.h"
#include "wire/checksum.h"
#include "wire/compressed_batch.h"
#include "wire/frame.h"
#include "wire/listener_status.h"
#include "wire/log_start.h"
#include "wire/version_1.h"

namespace sluice {

std::uint64_t checksum(std::span<const std::byte>) { return 0; }

std::uint64_t header_checksum(std::span<const std::byte> header, std::size_t field_offset,
                              std::span<const std::byte>) {
  std::uint64_t field = 0;
  std::memcpy(&field, header.data() + field_offset, sizeof field);
  return field;
}

ClusterId cluster_id_of(std::string_view) { return ClusterId(0); }

namespace {

using segments::kBlockBytes;
using test::Bytes;
using test::Touch;

// Segments are small, so that a mutation often hits a chunk.
const segments::Options kSegment = segments::test::small_options();
constexpr Epoch kEpoch{0x21};

/// Reads every byte, so that the address sanitizer sees where it lies.
void touch_all(std::span<const std::byte> bytes) {
  static volatile unsigned sum = 0;
  for (const std::byte b : bytes) sum = sum + static_cast<unsigned>(b);
}

template <class Sample>
void envelope(const FrameView& frame) {
  const auto table = envelope_as<typename Sample::Table>(frame);
  Touch touch;
  if (table) Sample::touch(**table, touch);
}

/// All kinds of envelopes in turn: a stranger may put any table into a frame of any kind.
void envelopes(const FrameView& frame) {
  using namespace test;
  constexpr std::array kRead = {envelope<HelloSample>,
                                envelope<HelloReplySample>,
                                envelope<PeerMessagesSample>,
                                envelope<ClientAppendSample>,
                                envelope<ClientAppendReplySample>,
                                envelope<ClientReadSample>,
                                envelope<ClientReadManySample>,
                                envelope<ClientFollowSample>,
                                envelope<ClientFollowReplySample>,
                                envelope<ClientReadReplySample>,
                                envelope<ClientTrimSample>,
                                envelope<ClientTrimReplySample>,
                                envelope<ClientStatusSample>,
                                envelope<ClientStatusReplySample>,
                                envelope<ClientTransferSample>,
                                envelope<ClientTransferReplySample>,
                                envelope<ClientAccessSample>,
                                envelope<ClientAccessReplySample>,
                                envelope<ClientLoginSample>,
                                envelope<ClientLoginReplySample>,
                                envelope<ClientFetchSample>,
                                envelope<ClientFetchReplySample>,
                                envelope<PeerStatesSample>,
                                envelope<PeerRepairSample>};
  for (const auto read : kRead) read(frame);
}

void batch(std::span<const std::byte> bytes) {
  const auto batch = BatchView::parse(bytes, 1u << 20);
  if (!batch) return;
  static codec::Decompressor decompressor;
  decompressor.clear();
  const auto plain = decompressor.plain(*batch);
  if (!plain) return;
  SLUICE_CHECK(plain->size_bytes() <= kExpansionMax * bytes.size());
  for (const auto entry : *plain) touch_all(entry);
  touch_all(batch->payload());
  SLUICE_CHECK(batch->last_index() >= batch->first_index());
}

void frame(std::span<const std::byte> bytes) {
  const auto frame = parse_frame(bytes, 1u << 20);
  if (!frame) return;
  envelopes(*frame);
  (void)needs_version_2(*frame);
  batch(frame->batches);
}

void envelope_alone(std::span<const std::byte> bytes) {
  FrameView frame;
  frame.envelope = bytes;
  envelopes(frame);
}

/// A client passes the reports on to terminals, to JSON and to labels of metrics.
void listener_status(std::span<const std::byte> bytes) {
  FrameView frame;
  frame.envelope = bytes;
  const auto reply = envelope_as<wire::ClientStatusReply>(frame);
  if (!reply || (*reply)->listeners() == nullptr) return;
  const std::vector<ListenerReport> reports = decode_listeners(*(*reply)->listeners());
  SLUICE_CHECK(reports == bounded(reports));
}

void segment_header(std::span<const std::byte> bytes) {
  // The file is as long as the header says, or short.
  (void)segments::read_segment_header(bytes, kSegment, kEpoch, kSegment.segment_bytes);
}

void manifest(std::span<const std::byte> bytes) { (void)segments::read_manifest(bytes, kSegment); }

/// What read_run() takes has to fit into an index in the place of its run.
void summary(std::span<const std::byte> bytes) {
  const auto summary = segments::read_summary(bytes, kSegment, kEpoch);
  if (!summary) return;
  for (const segments::SummaryItem& item : summary->items) {
    if (item.batch_count() == 0 || item.offset() > bytes.size()) continue;
    const auto run = segments::folded_entry(kEpoch, item);
    const auto batches = segments::read_run(bytes.subspan(item.offset()), run);
    if (!batches) continue;
    segments::GroupIndex index({run.first_index.prev(), run.term, item.previous_checksum()});
    index.append(run, item.stamp_ns());
    index.unfold(0, batches->entries);
    SLUICE_CHECK(index.fold(run));
  }
}

/// What read_span() takes has to fit into an index in the place of its span.
void digest(std::span<const std::byte> bytes) {
  const auto digest = segments::read_digest(bytes, kSegment, kEpoch);
  if (!digest) return;
  for (const auto& [group, span] : segments::spans_of(*digest)) {
    const segments::DigestSlot* const slot = digest->table.find(group);
    if (slot == nullptr || slot->offset() > bytes.size()) continue;
    const auto runs = segments::read_span(bytes.subspan(slot->offset()), *slot, span);
    if (!runs) continue;
    segments::GroupIndex index({span.first_index.prev(), span.term, 0});
    index.append(span, 0);
    index.unfold(0, *runs);
    SLUICE_CHECK(index.fold(span, *runs));
  }
}

void standbys(std::span<const std::byte> bytes) {
  const std::span plain(reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
  if (const auto all = decode_standbys(plain))
    SLUICE_CHECK(std::ranges::equal(encode_standbys(*all), plain));
}

void number_file(std::span<const std::byte> bytes) {
  (void)segments::read_clean_stop(bytes, kSegment);
  (void)segments::read_peers(bytes, kSegment);
}

void producer_checkpoint(std::span<const std::byte> bytes) {
  for (const auto& [id, at] : group::read_producer_checkpoint(bytes, kSegment)) {
    touch_all(at.table);
    (void)group::ProducerTable(8).restore(at.table);
  }
}

void snapshot_header(std::span<const std::byte> bytes) {
  const auto snapshot = segments::read_snapshot_header(bytes);
  if (!snapshot) return;
  SLUICE_CHECK(segments::snapshot_file_bytes(snapshot->size_bytes) >= snapshot->size_bytes);
}

void certificate_name(std::span<const std::byte> bytes) {
  const std::string_view uri(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  const auto name = parse_certificate_name(uri);
  if (name) SLUICE_CHECK(certificate_uri(*name) == uri);
}

void chunk(std::span<const std::byte> bytes) {
  const segments::SegmentBytes segment{kEpoch, bytes};
  const auto found = segments::find_chunk(kSegment, segment, 0);
  if (!found || !segments::records_are_right(kSegment, segment, *found)) return;
  for (std::uint32_t i = 0; i < found->record_count; ++i) {
    touch_all(segments::record_at(segment, *found, i).bytes);
  }
}

void identity(std::span<const std::byte> bytes) {
  (void)storage::decode_identity(bytes);
  (void)storage::decode_node_record(bytes);
}

void catalogue(std::span<const std::byte> bytes) {
  const auto decoded = catalogue::decode(bytes);
  if (decoded) SLUICE_CHECK(catalogue::decode(catalogue::encode(*decoded)) == *decoded);
}

void configuration(std::span<const std::byte> bytes) {
  const auto decoded = group::decode_configuration(bytes);
  if (decoded) SLUICE_CHECK(group::decode_configuration(group::encode(*decoded)) == *decoded);
}

void backup_manifest(std::span<const std::byte> bytes) {
  (void)tools::backup::decode_manifest(tools::as_text(bytes));
}

void backup_record(std::span<const std::byte> bytes) {
  const auto record = tools::backup::decode_record(bytes);
  if (!record) return;
  auto written = tools::backup::encode_record(*record);
  // Every checksum passes here, so that of the input is arbitrary.
  constexpr std::ptrdiff_t kChecksumAt = 8, kChecksumBytes = 8;
  std::copy_n(bytes.begin() + kChecksumAt, kChecksumBytes, written.begin() + kChecksumAt);
  SLUICE_CHECK(std::ranges::equal(written, bytes));
}

void admission_file(std::span<const std::byte> bytes) { (void)storage::decode_admission(bytes); }

void directory_record(std::span<const std::byte> bytes) {
  (void)storage::decode_directory_record(bytes);
}

void restore_mark(std::span<const std::byte> bytes) { (void)storage::decode_restore_mark(bytes); }

void deleted_ends(std::span<const std::byte> bytes) { (void)storage::decode_deleted_ends(bytes); }

void members_file(std::span<const std::byte> bytes) { (void)storage::decode_members(bytes); }

/// A follower writes what its leader remembers into its own log, and reads it at the next start.
void remembered(std::span<const std::byte> bytes) {
  constexpr std::size_t kBytesMax =
      group::kMembersBytesMax + kConfigRecordBytesMax + group::kSnapshotBytesLeast;
  constexpr Index kFirst(1000);
  const group::ProducerTable empty(group::snapshot_producers_max(group::kSnapshotBytesLeast));
  auto producers = empty.empty_copy();
  (void)last_missing_in(bytes, kFirst.prev(), Term(1));
  const auto decoded = group::decode_remembered(bytes, producers);
  if (!decoded) return;
  const auto written = group::encode_remembered(
      decoded->members, producers, kFirst, decoded->data_end.value_or(group::DataEnd{}), kBytesMax);
  auto again = empty.empty_copy();
  SLUICE_CHECK(written.size() <= kBytesMax && group::decode_remembered(written, again));
}

void config_record(std::span<const std::byte> bytes) {
  const auto record =
      decode_config({reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()});
  if (!record) return;
  const auto written = encode_config(*record);
  SLUICE_CHECK(written.size() > kConfigRecordBytesMax || decode_config(written) == record);
}

StoredConfig sample_config() {
  return {.owner = {GroupOwner::Kind::kListener, "kafka", "orders", 3},
          .retention = {5, 6},
          .naming = {"acme/orders", 2},
          .unknown = {{20, {1, 2}}}};
}

void names_page(std::span<const std::byte> bytes) {
  const auto page = names::decode_page(bytes);
  if (page)
    SLUICE_CHECK(std::ranges::equal(names::encode_page(page->spares, page->records), bytes));
}

Bytes copy(std::span<const std::byte> bytes) { return {bytes.begin(), bytes.end()}; }

std::vector<Bytes> names_page_seeds() {
  const std::vector<names::Record> records{{"acme/wal", {GroupId(3), 2, names::Standing::kBound}}};
  return {copy(names::encode_page({.ranges = {{4, 9}}, .end = 9}, records))};
}

std::vector<Bytes> config_record_seeds() {
  ConfigRecord record = sample_config().record();
  record.retention.emplace();
  record.options.emplace();
  const auto bytes = encode_config(record);
  return {copy(std::as_bytes(std::span(bytes)))};
}

session::Record joining() {
  return {.kind = session::Record::Kind::kJoin,
          .name = "a",
          .member = 1,
          .logs = {GroupId(2)},
          .alone = true};
}

/// Whatever a record or a checkpoint says, the next checkpoint can be read.
void offsets(std::span<const std::byte> bytes) {
  session::Ledger ledger = session::Ledger::decode(bytes).value_or(session::Ledger());
  ledger.apply(joining(), Index(1));
  if (const auto record = session::Record::decode(bytes)) ledger.apply(*record, Index(2));
  (void)session::Plan(ledger.team("a"));
  const std::string written = ledger.encode();
  SLUICE_CHECK(session::Ledger::decode(std::as_bytes(std::span(written))) == ledger);
}

std::vector<Bytes> offsets_seeds() {
  session::Ledger ledger;
  ledger.apply(joining(), Index(1));
  std::vector<Bytes> seeds;
  for (const std::string& text : {joining().encode(), ledger.encode()}) {
    const auto bytes = std::as_bytes(std::span(text));
    seeds.emplace_back(bytes.begin(), bytes.end());
  }
  return seeds;
}

void config_file(std::span<const std::byte> bytes) {
  static const int file = ::memfd_create("config", 0);
  static const std::string path = "/proc/self/fd/" + std::to_string(file);
  SLUICE_CHECK(::ftruncate(file, 0) == 0);
  SLUICE_CHECK(::pwrite(file, bytes.data(), bytes.size(), 0) == std::ssize(bytes));
  try {
    (void)tools::read_config_file(path);
  } catch (const tools::UsageError&) {
  }
}

void pipe_request(std::span<const std::byte> bytes) {
  (void)tools::parse_pipe_request({reinterpret_cast<const char*>(bytes.data()), bytes.size()},
                                  5000);
}

void postgres_history(std::span<const std::byte> bytes) {
  const auto history = postgres::History::parse(
      postgres::Timeline(9), {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  if (!history) return;
  (void)history->next_after(postgres::Timeline(1));
  for (const auto& part : history->parts(postgres::Lsn(1), postgres::Lsn(1u << 30))) {
    SLUICE_CHECK(part.begin < part.end);
  }
}

void postgres_record(std::span<const std::byte> bytes) {
  const auto record = postgres::LogRecord::decode(Index(1), bytes);
  if (!record) return;
  touch_all(record->wal());
  if (const auto* mark = record->mark()) {
    (void)postgres::segment_begin(record->end().lsn, mark->segment_bytes());
    postgres_history(std::as_bytes(std::span(mark->history()->string_view())));
    touch_all(std::as_bytes(std::span(mark->who()->string_view())));
  }
  if (const auto* claim = record->claim()) {
    touch_all(std::as_bytes(std::span(claim->who()->string_view())));
  }
  if (const auto* backup = record->record().body_as_BackupEnd()) {
    for (const auto* file : *backup->config()) {
      touch_all(std::as_bytes(std::span(file->content()->string_view())));
    }
    for (const auto* space : *backup->tablespaces()) {
      touch_all(std::as_bytes(std::span(space->path()->string_view())));
    }
  }
}

/// The first eight bytes are the place of the others in the WAL.
void postgres_wal(std::span<const std::byte> bytes) {
  std::uint64_t lsn = 0;
  if (bytes.size() < sizeof lsn) return;
  std::memcpy(&lsn, bytes.data(), sizeof lsn);
  (void)postgres::record_end(postgres::Lsn(lsn), bytes.subspan(sizeof lsn), 16u << 20);
}

// --- where a corpus begins
// ------------------------------------------------------------------------

Bytes text(std::string_view text) { return copy(std::as_bytes(std::span(text))); }

Bytes batch_seed(const BatchBuilder::Options& options) {
  Bytes memory(256);
  BatchBuilder builder(memory, options);
  SLUICE_CHECK(builder.append(text("one")) && builder.append({}) && builder.append(text("three")));
  return copy(builder.finish().bytes());
}

std::vector<Bytes> batch_seeds() {
  return {batch_seed({.group = GroupId(1)}), batch_seed({.producer = ProducerId(7),
                                                         .first_sequence = Sequence(1),
                                                         .epoch = ProducerEpoch(2)})};
}

std::vector<Bytes> compressed_batch_seeds() {
  std::vector<Bytes> seeds;
  for (const Codec compression : {Codec::kLz4, Codec::kZstd}) {
    for (const int count : {20, 2000}) {
      Bytes memory(1u << 16);
      BatchBuilder builder(memory, {});
      for (int i = 0; i < count; ++i)
        SLUICE_CHECK(builder.append(text("entry " + std::to_string(i % 9))));
      builder.finish();
      seeds.push_back(copy(codec::Compressor().compress(compression, memory).bytes()));
    }
  }
  return seeds;
}

std::vector<Bytes> envelope_seeds() {
  using namespace test;
  return {HelloSample::build(),
          HelloReplySample::build(),
          PeerMessagesSample::build(),
          ClientAppendSample::build(),
          ClientAppendReplySample::build(),
          ClientReadSample::build(),
          ClientReadManySample::build(),
          ClientFollowSample::build(),
          ClientFollowReplySample::build(),
          ClientReadReplySample::build(),
          ClientTrimSample::build(),
          ClientTrimReplySample::build(),
          ClientStatusSample::build(),
          ClientStatusReplySample::build(),
          ClientTransferSample::build(),
          ClientTransferReplySample::build(),
          ClientAccessSample::build(),
          ClientAccessReplySample::build(),
          ClientLoginSample::build(),
          ClientLoginReplySample::build(),
          ClientFetchSample::build(),
          ClientFetchReplySample::build(),
          PeerStatesSample::build(),
          PeerRepairSample::build()};
}

std::vector<Bytes> frame_seeds() {
  std::vector<Bytes> seeds;
  const Bytes behind = batch_seeds().front();
  for (const Bytes& envelope : envelope_seeds()) {
    Bytes frame(frame_prefix_bytes(envelope.size()));
    write_frame_prefix(frame, FrameKind::kClientAppend, envelope, behind.size());
    frame.insert(frame.end(), behind.begin(), behind.end());
    seeds.push_back(std::move(frame));
  }
  return seeds;
}

std::vector<Bytes> listener_status_seeds() {
  ListenerReport report{.listener = "queue", .role = ListenerReport::Role::kPrimary};
  report.add_if(true, "full", ListenerCondition::Severity::kOutage, "it is full");
  report.add_if(true, "lags", ListenerCondition::Severity::kDegraded, std::string(299, 'x'));
  return {test::envelope_of([&report](flatbuffers::FlatBufferBuilder& out) {
    const auto listeners = encode_listeners(out, {report, ListenerReport{.listener = "other"}});
    wire::ClientStatusReplyBuilder reply(out);
    reply.add_listeners(listeners);
    out.Finish(reply.Finish());
  })};
}

std::vector<Bytes> segment_header_seeds() {
  Bytes file(kSegment.segment_bytes);
  segments::write_segment_header(std::span(file).first(kBlockBytes), kSegment, kEpoch, {});
  return {file};
}

std::vector<Bytes> chunk_seeds() {
  segments::test::DirtyBuffer memory(kBlockBytes);
  segments::ChunkBuilder builder;
  builder.open(memory.span());
  Bytes one = batch_seeds().front();
  seal_batch(one, {.term = Term(1), .first_index = Index(1)});
  builder.add({segments::RecordKind::kBatch, GroupId(1), Term(1), Index(1), 3, 0}, one);
  const segments::HardStateRecord state(1, 2, 0);
  builder.add({.kind = segments::RecordKind::kHardState, .group = GroupId(1)},
              std::as_bytes(std::span(&state, 1)));
  return {copy(builder
                   .close({.directory = kSegment.directory,
                           .shard = kSegment.shard,
                           .epoch = kEpoch,
                           .seq = ChunkSeq(1),
                           .durable_seq = ChunkSeq(0),
                           .oldest_epoch = kEpoch,
                           .previous_checksum = 0,
                           .offset = 0})
                   .bytes)};
}

std::vector<Bytes> identity_seeds() {
  Bytes file(storage::kIdentityBytes);
  storage::encode_identity({{1, 2}, NodeId(3), "demo", 4}, file);
  Bytes newer(storage::kIdentityBytes);
  storage::encode_node_record({.identity = {{1, 2}, NodeId(3), "demo", 4}, .counter = 5}, newer);
  return {file, newer};
}

std::vector<Bytes> manifest_seeds() {
  Bytes block(kBlockBytes);
  const segments::Manifest manifest{1, Epoch(2), Epoch(3), Epoch(4), ChunkSeq(5)};
  segments::write_manifest(block, kSegment, manifest);
  return {block};
}

std::vector<Bytes> summary_seeds() {
  segments::SummaryBuilder builder(kEpoch, {}, kSegment.segment_bytes);
  Bytes chunk = chunk_seeds().front();
  reinterpret_cast<segments::ChunkHeader*>(chunk.data())->mutate_offset(kBlockBytes);
  builder.add(chunk);
  return {builder.build(kSegment, /*sealed=*/true).file};
}

std::vector<Bytes> digest_seeds() {
  segments::Summary summary = *segments::read_summary(summary_seeds().front(), kSegment, kEpoch);
  summary.copies.clear();
  summary.items.clear();
  for (std::uint64_t i = 0; i < 2; ++i) {
    summary.items.emplace_back(1 + i, 1, i, i + 1, 0, summary.first_seq.value(), 1, 512, 80, 1, 80,
                               1, static_cast<std::uint8_t>(segments::RecordKind::kBatch), 0);
  }
  segments::DigestBuilder builder;
  builder.add(summary);
  return {builder.build(kSegment)};
}

std::vector<Bytes> number_file_seeds() {
  const segments::PeerDirectory peer{NodeId(2), {5, 6}, 2};
  return {segments::write_clean_stop(kSegment, {Epoch(1), Epoch(2), ChunkSeq(3)}),
          segments::write_peers(kSegment, std::span(&peer, 1))};
}

std::vector<Bytes> producer_checkpoint_seeds() {
  group::ProducerTable producers(8);
  producers.add({.producer = {ProducerId(7)},
                 .first_sequence = Sequence(1),
                 .first_index = Index(1),
                 .term = Term(1),
                 .count = 3},
                Index(3));
  group::ProducerCheckpointWriter writer;
  writer.add(GroupId(1), Index(3), Term(1), producers);
  return {std::move(writer).finish(kSegment)};
}

std::vector<Bytes> snapshot_header_seeds() {
  Bytes block(segments::kSnapshotContentOffset);
  segments::write_snapshot_header(block, {.origin = 1, .position = {Index(2), Term(3), 4}});
  return {block};
}

std::vector<Bytes> certificate_name_seeds() {
  return {text("sluice://0123456789abcdef/node/a"), text("sluice://0123456789abcdef/user/b@c")};
}

std::vector<Bytes> catalogue_seeds() {
  const std::array peers = {PeerAddress{NodeId(1), "a:1"}, PeerAddress{NodeId(2), "b:1"}};
  return {catalogue::encode(catalogue::founded_by(peers))};
}

raft::Configuration sample_configuration() {
  return {.voters = {NodeId(1), NodeId(2)}, .learners = {NodeId(3)}, .revision = 4};
}

std::vector<Bytes> configuration_seeds() { return {copy(group::encode(sample_configuration()))}; }

std::vector<Bytes> backup_manifest_seeds() {
  const tools::backup::Manifest manifest{"demo", 1, {GroupId(3)}, {{64, 2}}, {{GroupId(3), {}}}};
  return {copy(tools::as_bytes(tools::backup::encode_manifest(manifest)))};
}

std::vector<Bytes> backup_record_seeds() {
  std::vector<Bytes> seeds;
  for (const Bytes& batch : batch_seeds()) {
    seeds.push_back(
        copy(tools::backup::encode_record({.kind = tools::backup::Record::Kind::kBatches,
                                           .group = BatchView::trusted(batch).group(),
                                           .bytes = batch})));
  }
  return seeds;
}

std::vector<Bytes> admission_file_seeds() {
  return {
      copy(storage::encode_admission({.runs = {{1, 2}}, .witnessed = {{NodeId(3), {4, 5, 6}}}}))};
}

std::vector<Bytes> directory_record_seeds() {
  return {copy(storage::encode_directory_record({{1, 2}, NodeId(3), 0, {4, 5}})),
          copy(storage::encode_directory_record({{1, 2}, NodeId(3), 2, {5}}))};
}

std::vector<Bytes> standbys_seeds() {
  const auto bytes = encode_standbys(std::vector<Standby>{{"", "one", 1}, {"acme/", "two", 2}});
  return {copy(std::as_bytes(std::span(bytes)))};
}

std::vector<Bytes> deleted_ends_seeds() {
  const std::vector<storage::DeletedEnd> ends{{GroupId(7), Index(90)}, {GroupId(3), Index(0)}};
  return {copy(storage::encode_deleted_ends(ends))};
}

std::vector<Bytes> restore_mark_seeds() {
  return {copy(storage::encode_restore_mark({1, 16})),
          copy(storage::encode_restore_mark({1, 16, 0, {"a", "", "b"}, 3})),
          copy(storage::encode_restore_mark({.digest = 1,
                                             .groups = 16,
                                             .moment_ns = 9,
                                             .settings = {{ClusterSetting::kFsync, kFsyncNever}},
                                             .age_pauses = {3, 5},
                                             .always = {GroupId(1), GroupId(4)}}))};
}

std::vector<Bytes> members_file_seeds() {
  const Bytes catalogue = catalogue_seeds().front();
  const storage::Members header(0x4D554C53, 1, 0, 0, 0,
                                static_cast<std::uint32_t>(catalogue.size()), 16);
  Bytes file = copy(std::as_bytes(std::span(&header, 1)));
  file.insert(file.end(), catalogue.begin(), catalogue.end());
  return {file};
}

std::vector<Bytes> remembered_seeds() {
  group::ProducerTable producers(8);
  producers.add({.producer = {ProducerId(7)},
                 .first_sequence = Sequence(1),
                 .first_index = Index(1),
                 .term = Term(1),
                 .count = 3},
                Index(9));
  const std::array<std::uint64_t, 5> version_1{7, 1, 1, 1, 3};
  producers.add({.producer = {ProducerId(8), ProducerEpoch(1)},
                 .kind = BatchKind::kEpoch,
                 .fence = true,
                 .first_sequence = Sequence(1),
                 .first_index = Index(4),
                 .term = Term(1),
                 .count = 1},
                Index(9));
  const std::array peers = {PeerAddress{NodeId(1), "a:1"}, PeerAddress{NodeId(2), "b:1"}};
  const group::Membership members{
      .configuration = sample_configuration(),
      .catalogue = std::make_shared<const catalogue::Catalogue>(catalogue::founded_by(peers)),
      .config = sample_config()};
  return {copy(std::as_bytes(std::span(version_1))),
          copy(group::encode_remembered(members, producers, Index(10), {Index(9), Term(1)}, 4096))};
}

std::vector<Bytes> config_file_seeds() {
  return {
      text("node-id = 1\npeer = [\"1=a:1\", \"2=b:1\"]\npin = false\n[tune]\nbusy = \"1ms\"\n")};
}

std::vector<Bytes> pipe_request_seeds() {
  return {text(R"({"id":1,"op":"append","group":3,"data":"text","producer":7,"sequence":1})"),
          text(R"({"op":"append","data_base64":"AP8=","epoch":2,"records":2,"codec":"zstd"})"),
          text(R"({"op":"read","level":"linearizable","from":1,"wait_ms":5})"),
          text(R"({"op":"status","node":2})"),
          text(R"({"op":"end","producer":7})"),
          text(R"({"op":"epoch","producer":7,"epoch":2,"fence":true})")};
}

std::vector<Bytes> postgres_history_seeds() {
  return {text("1\t0/3000000\tno recovery target specified\n\n2\t0/5000060\tbefore 2026\n")};
}

std::vector<Bytes> postgres_record_seeds() {
  using namespace postgres;
  constexpr WalPosition kAt{Timeline(3), Lsn(0x5000100)};
  RecordWriter writer(1);
  std::vector<Bytes> seeds = {copy(writer.wal(kAt, text("bytes"))),
                              copy(writer.mark(kAt, {.history = "1\t0/3000000\t\n",
                                                     .segment_bytes = 16u << 20,
                                                     .since = kAt,
                                                     .who = "host"})),
                              copy(writer.claim(kAt, "host", true))};
  auto& builder = writer.begin();
  const auto file = stored::CreateConfigFileDirect(builder, "pg_hba.conf", "local all all trust");
  const auto space = stored::CreateTablespaceDirect(builder, 16385, "/srv/space");
  const std::vector files{file};
  const std::vector spaces{space};
  const auto end = stored::CreateBackupEndDirect(builder, "label", 1, 2, 3, 4, "", &files, &spaces);
  seeds.push_back(copy(writer.finish(kAt, Index(1), stored::Body::BackupEnd, end.Union())));
  return seeds;
}

std::vector<Bytes> postgres_wal_seeds() {
  // At the beginning of a page, whose header says that a record goes on; and inside of a page.
  constexpr std::array<std::uint64_t, 6> kPage = {8192, 0x1'D110, 0, 100, 0, 0};
  constexpr std::array<std::uint64_t, 4> kInside = {8192 + 64, 9000, 0, 0};
  return {copy(std::as_bytes(std::span(kPage))), copy(std::as_bytes(std::span(kInside)))};
}

// --------------------------------------------------------------------------------------------------

struct Decoder {
  std::string_view name;
  void (*run)(std::span<const std::byte>);
  std::vector<Bytes> (*seeds)();
};

constexpr std::array kDecoders = {
    Decoder{"admission_file", admission_file, admission_file_seeds},
    Decoder{"backup_manifest", backup_manifest, backup_manifest_seeds},
    Decoder{"backup_record", backup_record, backup_record_seeds},
    Decoder{"batch", batch, batch_seeds},
    Decoder{"catalogue", catalogue, catalogue_seeds},
    Decoder{"certificate_name", certificate_name, certificate_name_seeds},
    Decoder{"chunk", chunk, chunk_seeds},
    Decoder{"compressed_batch", batch, compressed_batch_seeds},
    Decoder{"config_file", config_file, config_file_seeds},
    Decoder{"configuration", configuration, configuration_seeds},
    Decoder{"deleted_ends", deleted_ends, deleted_ends_seeds},
    Decoder{"digest", digest, digest_seeds},
    Decoder{"directory_record", directory_record, directory_record_seeds},
    Decoder{"envelope", envelope_alone, envelope_seeds},
#ifdef SLUICE_HAS_ETCD
    Decoder{"etcd_commands", fuzz::etcd_commands, fuzz::etcd_commands_seeds},
    Decoder{"etcd_connection", fuzz::etcd_connection, fuzz::etcd_connection_seeds},
    Decoder{"etcd_file", fuzz::etcd_file, fuzz::etcd_file_seeds},
    Decoder{"etcd_snapshot", fuzz::etcd_snapshot, fuzz::etcd_snapshot_seeds},
#endif
    Decoder{"frame", frame, frame_seeds},
    Decoder{"identity", identity, identity_seeds},
    Decoder{"kafka_base", fuzz::kafka_base, fuzz::kafka_base_seeds},
    Decoder{"kafka_batch", fuzz::kafka_batch, fuzz::kafka_batch_seeds},
    Decoder{"kafka_request", fuzz::kafka_request, fuzz::kafka_request_seeds},
    Decoder{"listener_status", listener_status, listener_status_seeds},
    Decoder{"login", fuzz::login, fuzz::login_seeds},
    Decoder{"manifest", manifest, manifest_seeds},
    Decoder{"members_file", members_file, members_file_seeds},
    Decoder{"number_file", number_file, number_file_seeds},
    Decoder{"offsets", offsets, offsets_seeds},
    Decoder{"pipe_request", pipe_request, pipe_request_seeds},
    Decoder{"placement", fuzz::placement_formats, fuzz::placement_seeds},
    Decoder{"postgres_history", postgres_history, postgres_history_seeds},
    Decoder{"postgres_record", postgres_record, postgres_record_seeds},
    Decoder{"postgres_wal", postgres_wal, postgres_wal_seeds},
    Decoder{"producer_checkpoint", producer_checkpoint, producer_checkpoint_seeds},
    Decoder{"redis_entries", fuzz::redis_entries, fuzz::redis_entries_seeds},
    Decoder{"redis_rdb", fuzz::redis_rdb, fuzz::redis_rdb_seeds},
    Decoder{"redis_reply", fuzz::redis_reply, fuzz::redis_reply_seeds},
    Decoder{"redis_sentinel", fuzz::redis_sentinel, fuzz::redis_sentinel_seeds},
    Decoder{"redis_settings", fuzz::redis_settings, fuzz::redis_settings_seeds},
    Decoder{"redis_snapshot", fuzz::redis_snapshot, fuzz::redis_snapshot_seeds},
    Decoder{"config_record", config_record, config_record_seeds},
    Decoder{"names_page", names_page, names_page_seeds},
    Decoder{"remembered", remembered, remembered_seeds},
    Decoder{"restore_mark", restore_mark, restore_mark_seeds},
    Decoder{"segment_header", segment_header, segment_header_seeds},
    Decoder{"snapshot_header", snapshot_header, snapshot_header_seeds},
    Decoder{"standbys", standbys, standbys_seeds},
    Decoder{"summary", summary, summary_seeds},
    Decoder{"users", fuzz::users, fuzz::users_seeds},
};

const Decoder* chosen = nullptr;

void write_seeds(const std::filesystem::path& directory) {
  std::filesystem::create_directories(directory);
  int number = 0;
  for (const Bytes& seed : chosen->seeds()) {
    std::ofstream(directory / ("seed-" + std::to_string(number++)), std::ios::binary)
        .write(reinterpret_cast<const char*>(seed.data()), std::ssize(seed));
  }
}

}  // namespace
}  // namespace sluice

/// SLUICE_DECODER names the decoder. With SLUICE_SEEDS it writes the first corpus into that
/// directory.
extern "C" int LLVMFuzzerInitialize(int*, char***) {
  const char* name = std::getenv("SLUICE_DECODER");
  for (const auto& decoder : sluice::kDecoders) {
    if (name != nullptr && decoder.name == name) sluice::chosen = &decoder;
  }
  if (sluice::chosen == nullptr) {
    std::fprintf(stderr, "SLUICE_DECODER names one of these:");
    for (const auto& decoder : sluice::kDecoders) std::fprintf(stderr, " %s", decoder.name.data());
    std::fprintf(stderr, "\n");
    std::exit(2);
  }
  if (const char* directory = std::getenv("SLUICE_SEEDS")) {
    sluice::write_seeds(directory);
    std::exit(0);
  }
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  // Decoders read aligned memory, and the sanitizer watches its exact end.
  const auto bytes = std::as_bytes(std::span(data, size));
  sluice::chosen->run(sluice::test::Bytes(bytes.begin(), bytes.end()));
  return 0;
}
