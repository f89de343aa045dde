// Runs the store on the nodes of the simulator, with its kills, power failures and lost disks. Each
// replica also runs the model, and compares every reply, a read and the events with it.
//
// An entry is the seed of a command, because useful commands depend on the present revision.
#include <cstdio>
#include <optional>

#include "engine/simulator/states/simulate.h"
#include "tests/etcd/store_requests.h"
#include "tools/listeners/etcd/store/encoding.h"

namespace sluice::etcd::test {
namespace {

std::string events_of(const History& history, Revision first) {
  std::string events;
  for (auto at = history.find(first); at < history.end(); ++at)
    append_event(events, history[at], /*with_prev_kv=*/true);
  return events;
}

class CheckedStore : public StateMachine {
 public:
  void apply(std::span<const Entry> batch, Replies& replies) override {
    for (const Entry& entry : batch) {
      Requests requests(std::hash<std::string_view>()(entry.text()), model_);
      const std::string command = requests.command();
      const Applied& applied =
          log_.emplace_back(command, entry.index.value(), entry.term.value(), entry.time_ns);
      std::string reply, fields;
      store_.apply(applied.entry(), reply);
      replies.set(entry, reply);
      const Status status = model_.apply(applied.entry(), fields);
      const Answer answer = Answer::decode(reply);
      expect(answer.status == status && answer.fields == fields, "a reply");
      expect(answer.revision == model_.revision, "the revision");
      if (requests.one_in(4)) compare_reads(requests);
    }
    store_.sweep();  // once for each batch, so that replicas sweep at different entries
  }

  /// The model's snapshot is the log.
  std::unique_ptr<Snapshot> freeze() override {
    return Snapshot::of([frozen = store_.freeze(), log = log_](SnapshotWriter& writer) {
      writer.put(std::to_string(log.size()));
      for (const Applied& each : log) {
        writer.put(each.command);
        for (const std::uint64_t number : {each.index, each.term, each.time_ns})
          writer.put(std::to_string(number));
      }
      frozen->write(writer);
    });
  }

  void restore(SnapshotReader& reader) override {
    clear();
    const auto number = [&] { return std::stoull(reader.get().value()); };
    for (auto count = number(); count > 0; --count) {
      log_.push_back({reader.get().value(), number(), number(), number()});
      std::string fields;
      (void)model_.apply(log_.back().entry(), fields);
    }
    store_.restore(reader);
    expect(events_of(store_.history(), 0) == model_.events_from(model_.compacted),
           "the restored history");
  }

  void clear() override {
    store_.clear();
    model_ = {};
    log_.clear();
  }

  [[nodiscard]] std::string describe() const {
    std::string hash;
    (void)store_.view().hash_kv(0, hash);
    return std::to_string(store_.revision()) + " " + std::to_string(store_.size_bytes()) + " " +
           std::to_string(std::hash<std::string>()(hash));
  }
  [[nodiscard]] bool agrees() const { return agrees_; }

 private:
  struct Applied {
    std::string command;
    std::uint64_t index, term, time_ns;
    [[nodiscard]] LogEntry entry() const { return entry_of(command, index, term, time_ns); }
  };
  struct Kept {
    View view;
    etcdserverpb::RangeRequest request;
    std::string response;
  };

  void expect(bool condition, const char* what) {
    if (condition || !std::exchange(agrees_, false)) return;
    std::printf("%s differs from the model after %zu commands\n", what, log_.size());
  }

  void compare_reads(Requests& requests) {
    etcdserverpb::RangeRequest request;
    etcdserverpb::RangeResponse wanted;
    std::string response;
    expect(store_.view().range(requests.fill(request), response) == model_.range(request, wanted) &&
               response == wanted.SerializeAsString(),
           "a range");
    const Revision first = std::max(requests.revision(), model_.compacted);
    expect(events_of(store_.history(), first) == model_.events_from(first), "the history");
    if (requests.one_in(4)) expect(store_.size_bytes() == model_.size_bytes(), "the size");

    // A copy of the view outlives later writes, compactions and restores.
    if (kept_) {
      std::string again;
      (void)kept_->view.range(kept_->request, again);
      expect(again == kept_->response, "an old view");
    }
    if (requests.one_in(4)) kept_ = {store_.view(), request, response};
  }

  Store store_;
  Model model_;
  std::vector<Applied> log_;
  std::optional<Kept> kept_;
  bool agrees_ = true;
};

}  // namespace
}  // namespace sluice::etcd::test

int main(int argc, char** argv) {
  using sluice::etcd::test::CheckedStore;
  return sluice::simulate<CheckedStore>(
      argc, argv,
      {.command = [](sluice::Dice& dice) { return std::to_string(dice.below(1ull << 60)); },
       .describe = &CheckedStore::describe,
       .invariant = &CheckedStore::agrees});
}
