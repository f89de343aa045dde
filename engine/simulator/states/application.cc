#include "engine/simulator/states/application.h"

#include <algorithm>
#include <utility>

#include "engine/simulator/sim_io.h"

namespace sluice::sim::states {

void Application::start() {
  if (has_threads()) return;
  Process& process = node_.process();
  const auto mailbox =
      node_.shards()[setting_.group.value() % node_.shards().size()]->share_mailbox();
  process.spawn([this, &process, mailbox](SimIo& writer_io) {
    if (has_threads()) return;  // a pause has delayed this fiber
    const auto threads = std::make_shared<Threads>();
    threads_ = threads;
    process.spawn(
        [this, &writer_io, mailbox](SimIo& io) { run(*threads_.lock(), mailbox, io, writer_io); });
    while (threads->runner == nullptr) process.park(writer_io);
    threads->runner->run_writer();
    threads->writer_ended = true;
    process.wake_all();
  });
}

/// Does with fibers what engine/replica/replica.cc does with threads.
void Application::run(Threads& threads, const std::shared_ptr<shard::Mailbox>& mailbox,
                      SimIo& machine_io, SimIo& writer_io) {
  const Variant own = variant;
  ReplicaOptions options = setting_.options;
  options.version = started_version = own.version;
  started_version_max = std::max(started_version_max, own.version);
  auto machine =
      std::make_unique<CheckedMachine>(setting_, node_.name(), store_, own, machine_io, writer_io);
  machine->on_written = on_snapshot_written;
  lives_.emplace_back();
  threads.runner = std::make_unique<replica::Runner>(machine_io, writer_io, node_.config(),
                                                     setting_.group, options, std::move(machine));
  if (!threads.runner->attach(mailbox) || threads.stop_asked) stop();
  node_.process().wake_all();
  threads.runner->run_machine();
  if (!threads.stop_asked && !takes_stop(own, threads.runner->status().problem)) {
    const std::string& failure = node_.failure();
    setting_.world.report(node_.name() + ": the replica has stopped: " +
                          (failure.empty() ? threads.runner->status().problem : failure));
  }
  if (waiting() > 0) setting_.world.report(node_.name() + ": requests outlive their replica");
  while (!threads.writer_ended) node_.process().park(machine_io);
  threads.runner->detach();
}

bool Application::takes_stop(const Variant& of, const std::string& problem) {
  const bool is_too_old = setting_.history.version_after(group::kWholeLog) > of.version;
  if (is_too_old && problem.contains("too old")) {
    ++setting_.counts["replicas that were too old"];
  } else if (of.has_wrong_digest && problem.contains("differs from that of a majority")) {
    ++setting_.counts["wrong digests"];
  } else if (of.has_foreign_store && problem.contains("clear_foreign_state")) {
    ++setting_.counts["foreign stores"];
  } else {
    return false;
  }
  ++due_stops;
  variant = {.version = setting_.model.version};
  return true;
}

replica::Runner* Application::runner() const {
  const auto threads = threads_.lock();
  return threads && !threads->stop_asked ? threads->runner.get() : nullptr;
}

void Application::stop() {
  const auto threads = threads_.lock();
  if (threads == nullptr) return;
  threads->stop_asked = true;
  if (threads->runner != nullptr) threads->runner->stop();
}

void Application::propose() {
  if (runner() == nullptr) return;
  const std::string command = setting_.model.command(*this);
  auto future = runner()->requests().propose(std::as_bytes(std::span(command)));
  if (future.ready()) {
    if (future.get().error() == Errc::kTooLarge) setting_.world.report("a command is too large");
    return;
  }
  Life& life = lives_.back();
  ++life.waiting;
  future.then([this, &life, sequence = life.next_sequence++, command](const Result<Reply>& reply) {
    --life.waiting;
    if (reply) return check(life, sequence, command, *reply);
    if (is_refused(reply.error())) life.refused.insert(sequence);
  });
}

void Application::check(Life& life, std::uint64_t sequence, const std::string& command,
                        const Reply& reply) {
  const std::string which = node_.name() + ": the reply" + at_index(reply.index);
  const auto found = setting_.history.commands().find(reply.index);
  if (found == setting_.history.commands().end())
    return setting_.world.report(which + " has no entry");
  const auto& [entry, expected] = found->second;
  if (life.producer == kNoProducer) life.producer = entry.producer;
  if (entry.producer != life.producer || entry.sequence.value() != sequence ||
      entry.text() != command) {
    setting_.world.report(which + " belongs to another command");
  }
  if (reply.data != expected)
    setting_.world.report(which + " is " + difference(reply.data, expected));
  show(life, reply.index);
  ++replies;
  ++setting_.counts["replies"];
}

void Application::show(Life& life, Index index) {
  life.shown = std::max(life.shown, index);
  setting_.history.acknowledged = std::max(setting_.history.acknowledged, index);
}

void Application::read(bool linearizable) {
  if (runner() == nullptr) return;
  Life& life = lives_.back();
  ++life.waiting;
  const Index least = linearizable ? setting_.history.acknowledged : life.shown;
  runner()->requests().visit(linearizable, [this, &life, least, losses = setting_.history.losses](
                                               Result<const StateMachine*> state) {
    --life.waiting;
    if (!state) return;
    const auto& machine = static_cast<const CheckedMachine&>(**state);
    machine.compare("in a read");
    if (machine.last_command() < least && losses == setting_.history.losses) {
      setting_.world.report(node_.name() + ": a read misses the acknowledged command" +
                            at_index(least));
    }
    show(life, machine.last_command());
    ++reads;
    ++setting_.counts["reads"];
  });
}

void Application::check_refusals() const {
  for (const auto& [index, command] : setting_.history.commands()) {
    for (const Life& life : lives_) {
      if (life.producer != command.entry.producer) continue;
      if (!life.refused.contains(command.entry.sequence.value())) continue;
      setting_.world.report(node_.name() + ": a refused command is in the log" + at_index(index));
    }
  }
}

}  // namespace sluice::sim::states
