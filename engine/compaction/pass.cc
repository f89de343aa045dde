#include "engine/compaction/pass.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>

#include "engine/compaction/base_input.h"
#include "engine/compaction/entry_stream.h"
#include "engine/replica/snapshot_streams.h"
#include "engine/replica/user_code.h"
#include "wire/checksum.h"

namespace sluice::compaction {
namespace {

constexpr std::uint64_t kPatienceTimeouts = 40;
/// On a busy disk each write waits behind one of the log, whatever its size is.
constexpr std::size_t kPiecesPerWrite = 8;

PassInfo info_of(GroupId group, const state::PassOrder& order) {
  return {.group = group,
          .old_base = order.old_base,
          .mark = order.mark,
          .time_ns = order.time_ns,
          .first_count = order.first_count,
          .end_count = order.end_count,
          .log_bytes = order.log_bytes,
          .previous_data_index = order.previous_data_index,
          .data_index = order.data_index,
          .retention = order.retention,
          .lacks_room = order.lacks_room};
}

/// After an error it stays failed, whatever the compactor does with the exception.
class FilePass final : public CompactionPass {
 public:
  FilePass(Worker& worker, const Config& config, const Member& member,
           const state::PassOrder& order, state::SnapshotOutput& output)
      : worker_(worker),
        member_(member),
        order_(order),
        patience_ns_(kPatienceTimeouts * config.election_timeout_ms * 1'000'000),
        info_(info_of(member.port->group, order)),
        input_(worker.io, {config.data_dir, info_.group}, order.old_file),
        writer_(worker.io, output, member.port->cancelled, kPiecesPerWrite),
        cache_(worker.cache, order.from),
        no_cache_(worker.cache, order.end()) {}

  const PassInfo& info() const override { return info_; }
  bool is_cancelled() const override { return member_.is_cancelled(); }
  void give_way() override { worker_.give_way(); }
  std::uint64_t paused_ns(std::uint64_t since_ns) const override {
    return order_.age_pauses.between_ns(since_ns, order_.time_ns);
  }

  std::size_t read_base(std::uint64_t offset, std::span<std::byte> buffer) override {
    check();
    const std::uint64_t size = info_.old_base.size_bytes;
    buffer = buffer.first(std::min<std::uint64_t>(buffer.size(), size - std::min(size, offset)));
    read_error_ = input_.copy(offset, buffer);
    if (read_error_ != 0) {
      problem_ = std::string("reading the old base failed: ") +
                 (read_error_ == state::kDamaged ? "it is damaged" : std::strerror(read_error_));
    }
    check();
    return buffer.size();
  }

  std::span<const CountedEntry> next_entries() override {
    return next_of(stream_, range(), cache_);
  }
  std::span<const CountedEntry> later_entries() override {
    return next_of(later_stream_, {order_.end(), order_.real_mark, order_.end_count}, no_cache_);
  }
  void rewind() override {
    stream_.reset();
    later_stream_.reset();
  }
  void cache_entries(std::size_t bytes_max) override {
    // The size of the log is rough.
    cache_.set_limit(
        std::min<std::uint64_t>(bytes_max, std::bit_ceil(2 * info_.log_bytes + kPieceBytes)));
  }

  void write(std::span<const std::byte> bytes) override {
    written_bytes_ += bytes.size();
    if (written_bytes_ > order_.bytes_max && problem_.empty())
      problem_ = std::string("the new base is too large: ") + std::strerror(ENOSPC);
    check();
    writer_.write(bytes);
  }

  /// Sessions read only the log, so a base would take their offsets away. They refuse a group that
  /// begins with other data, so only the first data decides.
  void refuse_offsets(state::PassReport& report) {
    if (info_.old_base.data_count != 0) return;
    report.has_offsets =
        EntryStream(worker_, member_, range(), cache_, patience_ns_).begins_with_offsets();
    if (report.has_offsets) throw SnapshotError(state::kHasOffsets);
  }

  void finish(const PassResult& result, state::PassReport& report) {
    report.trailer = {.data_count = info_.end_count,
                      .time_ns = info_.time_ns,
                      .again_at_ns = result.again_at_ns,
                      .notes = result.notes};
    if (order_.needed() > order_.mark) report.trailer.set_needed_index(order_.needed().value());
    write(std::as_bytes(std::span(&report.trailer, 1)));
    writer_.finish(report.snapshot);
  }
  void await_io() {
    input_.await_reads();
    writer_.await_write();
  }
  [[nodiscard]] int read_error() const { return read_error_; }
  [[nodiscard]] bool is_too_large() const {
    return written_bytes_ > order_.bytes_max || writer_.error() == ENOSPC ||
           writer_.error() == EDQUOT;
  }

 private:
  [[nodiscard]] EntryStream::Range range() const {
    return {order_.from, order_.end(), order_.first_count};
  }
  std::span<const CountedEntry> next_of(std::optional<EntryStream>& stream,
                                        const EntryStream::Range& range, BatchCache& cache) {
    check();
    std::span<const CountedEntry> entries;
    problem_ = replica::problem_of([&] {
      if (!stream) stream.emplace(worker_, member_, range, cache, patience_ns_);
      entries = stream->next();
    });
    check();
    return entries;
  }
  void check() {
    give_way();
    if (!problem_.empty()) throw SnapshotError(problem_);
    if (is_cancelled()) throw SnapshotError(kPassIsCancelled);
  }

  Worker& worker_;
  const Member& member_;
  const state::PassOrder& order_;
  const std::uint64_t patience_ns_;
  const PassInfo info_;
  BaseInput input_;
  replica::FileWriter writer_;
  BatchCache cache_, no_cache_;
  std::optional<EntryStream> stream_, later_stream_;
  std::uint64_t written_bytes_ = 0;
  int read_error_ = 0;
  std::string problem_;
};

}  // namespace

state::PassReport run_pass(Worker& worker, const Config& config, const Member& member,
                           const state::PassOrder& order) {
  io::Io& io = worker.io;
  const state::SnapshotPaths paths{config.data_dir, member.port->group};
  state::PassReport report{.snapshot = {.origin = cluster_id_of(config.cluster_name).value(),
                                        .group = paths.group,
                                        .position = order.position}};
  state::SnapshotOutput output(io, paths, paths.temporary(order.mark, io.random()));
  output.clear_rest();
  output.report_to(member.port->written_bytes);
  FilePass pass(worker, config, member, order, output);
  report.problem = replica::problem_of([&] {
    pass.refuse_offsets(report);
    pass.finish(member.compactor->compact(pass), report);
  });
  report.read_error = pass.read_error();
  pass.await_io();
  if (report.problem.empty()) return report;
  report.is_too_large = pass.is_too_large();
  // Each attempt has another file, and equal problems are reported once.
  if (report.problem.starts_with(output.path()))
    report.problem.replace(0, output.path().size(), paths.directory());
  output.give_back_growth();
  if (state::rename_file(io, output.path(), paths.spare()).wait(io) != 0) {
    state::remove_file(io, output.path()).wait(io);
  }
  return report;
}

}  // namespace sluice::compaction
