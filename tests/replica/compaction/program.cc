#include "tests/replica/compaction/program.h"

#include "engine/simulator/sim_io.h"
#include "wire/checksum.h"

namespace sluice::sim::compacted {

/// It is slow at times, throws, and ignores errors of the old base.
class Program::KeyCompactor final : public Compactor {
 public:
  explicit KeyCompactor(Program& program) : program_(program), setting_(program.setting_) {}

  PassResult compact(CompactionPass& pass) override {
    Random& random = setting_.random;
    std::string text(pass.info().old_base.size_bytes, ' ');
    try {
      (void)pass.read_base(0, std::as_writable_bytes(std::span(text)));
    } catch (const SnapshotError&) {
      text.clear();
    }
    Rows rows;
    rows.add(text);
    pass.cache_entries(random.pick({0u, 500u, 100'000u}));
    for (auto calls = random.pick({0, 1, 100}); calls > 0; --calls) (void)pass.next_entries();
    pass.rewind();
    const Time end =
        setting_.world.now() + (setting_.calm ? 0 : random.pick({Time{0}, 20 * kMs, 200 * kMs}));
    while (setting_.world.now() < end || (setting_.passes_stall && !pass.is_cancelled()))
      program_.worker_->sleeper.sleep(10 * kMs);
    for (auto entries = pass.next_entries(); !entries.empty(); entries = pass.next_entries()) {
      for (const CountedEntry& entry : entries) rows.add(Rows::line_of(entry, entry.data_before));
    }
    text = rows.text() + std::string(setting_.padding_bytes + random.below(100), ' ');
    pass.write(std::as_bytes(std::span(text)));
    if (program_.always_fails || (!setting_.calm && random.below(10) == 0))
      throw std::runtime_error("not now");
    ++setting_.counts["passes"];
    return {};
  }

 private:
  Program& program_;
  Setting& setting_;
};

Program::Program(Setting& setting, Node& node)
    : setting_(setting), name_(node.name()), mailbox_(node.shards().front()->share_mailbox()) {
  (void)mailbox_->attach(port_);
  node.process().spawn([this, &node](SimIo& io) {
    compaction::Worker worker(io);
    worker_ = &worker;
    pool_->run(worker, node.config());
    worker_ = nullptr;
  });
}

void Program::start_compaction() {
  if (compaction != nullptr) return compaction->set_options(setting_.options);
  compaction = pool_->join(kLog, setting_.options, std::make_shared<KeyCompactor>(*this), mailbox_);
}

/// Member::close() would block the one thread of the simulator.
void Program::stop_compaction() {
  if (compaction != nullptr) std::exchange(compaction, nullptr)->port->closed = true;
}

void Program::act() {
  if (setting_.writes && view.leads) write(kWriteSlot, kLog);
  if (!setting_.calm && setting_.random.below(150) == 0) write(kNeighbourSlot, kNeighbour);
  const bool wants_read = view.base.checksum != base_read || setting_.random.below(50) == 0;
  if (setting_.reads && view.base.index != Index{} && wants_read) read();
  if (!port_.submitted.empty()) mailbox_->ring();
}

/// Some keys come only once, so a lost entry stays visible.
std::string Program::next_entry(GroupId group) {
  Random& random = setting_.random;
  if (setting_.writes_per_key != 0) {
    return "k" + std::to_string(setting_.keyed_entries++ / setting_.writes_per_key) + "=" +
           std::string(2500, '.');
  }
  if (setting_.writes_much) return "large=" + std::string(2500, '.');
  if (group == kLog && random.coin())
    return setting_.has_secret ? "s=" + std::string(120, '.') + std::string(kSecret) : "s=";
  return std::to_string(random.below(setting_.calm || random.coin() ? 8 : 1'000'000)) + "=v";
}

void Program::write(std::size_t slot, GroupId group) {
  if (std::exchange(slots_[slot].is_busy, true)) return;
  BatchBuilder builder(slots_[slot].memory, {.cluster = cluster_id_of("sim"), .group = group});
  const bool is_atomic = setting_.random.coin();
  for (int i = 0; i < (is_atomic ? 1 : 3); ++i) {
    const std::string entry = next_entry(group);
    const auto bytes = std::as_bytes(std::span(entry));
    SLUICE_CHECK(is_atomic ? builder.set_atomic(bytes, 3) : builder.append(bytes));
  }
  serving::LocalBatch& batch = batches_[slot];
  batch.bytes = std::span(slots_[slot].memory).first(builder.finish().size_bytes());
  batch.counted = group == kLog;  // otherwise a restart after an early trim raises the counts
  batch.term = group == kLog ? Term(view.term.value() - (setting_.random.below(20) == 0)) : Term{};
  port_.submitted.push(&batch);
}

void Program::read() {
  if (std::exchange(slots_[kReadSlot].is_busy, true)) return;
  const std::uint64_t offset =
      view.base.checksum != base_read ? 0 : setting_.random.below(view.base.size_bytes + 1);
  question_ = {.read = LocalRead{.group = kLog, .base = BaseRead{view.base.checksum, offset}}};
  // Some reads name the base before this one.
  if (base_read != 0 && setting_.random.coin()) question_.read->base = {base_read, 0};
  batches_[kReadSlot].question = &question_;
  port_.submitted.push(&batches_[kReadSlot]);
}

void Program::on_turn() {
  for (; !port_.answered.empty(); port_.answered.pop()) {
    const serving::LocalBatch& batch = *port_.answered.front();
    const auto slot = static_cast<std::size_t>(&batch - batches_.data());
    slots_[slot].is_busy = false;
    if (slot == kReadSlot) check_read();
    if (slot != kWriteSlot || batch.results.front().code() != 0) continue;
    ++setting_.writes_done;
    if (batch.term != Term{} && Term(batch.results.front().term()) != batch.term) {
      setting_.world.report(name_ + " appends a batch in another term than it names");
    }
  }
}

void Program::check_read() {
  const LocalReadOutcome outcome = std::move(question_.entries);
  if (outcome.code != Errc::kOk) return;
  const BaseRead& asked = *question_.read->base;
  std::string wanted = setting_.bases.at(asked.checksum);
  wanted.resize(std::max<std::size_t>({wanted.size(), outcome.view.base.size_bytes, asked.offset}),
                ' ');
  const std::string_view got(reinterpret_cast<const char*>(outcome.bytes().data()),
                             outcome.size_bytes);
  if (got != std::string_view(wanted).substr(asked.offset, question_.read->bytes_max)) {
    setting_.world.report(name_ + " reads a wrong base at index " +
                          std::to_string(outcome.view.base.index.value()));
  }
  base_read = asked.checksum;
  ++setting_.counts["reads"];
}

}  // namespace sluice::sim::compacted
