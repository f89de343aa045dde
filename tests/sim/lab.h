// Programs for simulated machines, to test the simulator itself.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "engine/simulator/process.h"
#include "engine/simulator/sim_io.h"

namespace sluice::sim {

/// Counts how often it is destroyed.
struct CountsItsEnd {
  int& count;
  ~CountsItsEnd() { ++count; }
};

/// One operation: what became of it.
struct Op {
  io::Completion completion{io::Completion::bind<&Op::on_done>(this)};
  int calls = 0;
  std::int32_t result = 0;
  std::vector<Op*>* order = nullptr;  // who was handled, in turn
  std::function<void()> then;

  void on_done(std::int32_t r) {
    ++calls;
    result = r;
    if (order != nullptr) order->push_back(this);
    if (then) then();
  }
  std::int32_t wait(SimIo& io) {
    while (completion.pending()) io.run_once();
    return result;
  }
};

/// A world of two machines, to run programs on.
struct Lab {
  explicit Lab(std::uint64_t seed = 1) : world(seed), network(world, 2) {
    for (std::size_t i = 0; i < 2; ++i) {
      machines[i].number = i;
      machines[i].name = "n" + std::to_string(i);
      machines[i].disk = std::make_unique<Disk>(world.random_for("disk", i));
    }
  }
  Process& start(std::size_t machine, std::function<void(SimIo&)> body) {
    processes.push_back(std::make_unique<Process>(world, network, machines[machine],
                                                  world.seed() * 10 + processes.size()));
    processes.back()->spawn(std::move(body));
    return *processes.back();
  }
  void run() { world.run(); }
  void run_for(Time time) { world.run_for(time); }
  /// One program on machine 0, to its end, with nothing left open.
  void run_program(std::function<void(SimIo&)> body) {
    Process& process = start(0, std::move(body));
    run();
    EXPECT_TRUE(process.ended());
    EXPECT_EQ(process.handles_open(), 0u);
    EXPECT_EQ(world.violation(), "");
  }

  World world;
  Network network;
  Machine machines[2];
  std::vector<std::unique_ptr<Process>> processes;
};

inline io::Handle handle_of(std::int32_t result) {
  EXPECT_GE(result, 0);
  return static_cast<io::Handle>(result);
}
inline io::Handle open_file(SimIo& io, const char* path) {
  Op open;
  io.open(open.completion, path, {.create = true});
  return handle_of(open.wait(io));
}
inline iovec slice_of(std::span<const std::byte> bytes) {
  return {const_cast<std::byte*>(bytes.data()), bytes.size()};
}

/// Takes one connection at port 80 of its machine; gives its handle to `serve`.
inline void serve_one(SimIo& io, const std::function<void(io::Handle)>& serve) {
  int error = 0;
  const auto where = io.resolve("m1:80");
  const io::Handle listener = *io.listen(*where, error);
  Op accept;
  io.accept(accept.completion, listener);
  const io::Handle socket = handle_of(accept.wait(io));
  serve(socket);
  io.close(socket);
  io.close(listener);
}
inline std::int32_t connect_to_one(SimIo& io) {
  const auto where = io.resolve("m1:80");
  Op connect;
  io.connect(connect.completion, *where);
  return connect.wait(io);
}
inline std::int32_t send(SimIo& io, io::Handle socket, std::span<const std::byte> bytes) {
  const iovec slices[] = {slice_of(bytes.first(bytes.size() / 2)),
                          slice_of(bytes.subspan(bytes.size() / 2))};
  Op op;
  io.send(op.completion, socket, slices);
  return op.wait(io);
}
inline std::int32_t receive(SimIo& io, io::Handle socket, std::span<std::byte> buffer) {
  Op op;
  io.recv(op.completion, socket, buffer);
  return op.wait(io);
}

}  // namespace sluice::sim
