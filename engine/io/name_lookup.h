// Looks up the addresses of names in the background: getaddrinfo(3) blocks, for many seconds if no
// name server answers.
//
// Each name that is being looked up has one thread in the process, however many ask for it. So a
// name that hangs delays no other one, and retries add no threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/io/io.h"

namespace sluice::io {

class NameLookup {
 public:
  using Resolve = Result<Endpoint> (*)(std::string_view address);
  struct Found {
    std::uint64_t id = 0;
    Endpoint endpoint;  // empty: the name does not resolve
  };

  /// `waker` is woken when take_found() has something. It may be nullptr.
  NameLookup(Resolve resolve, std::shared_ptr<Waker> waker);
  /// Does not wait for a lookup that is under way: its thread ends behind it.
  ~NameLookup();
  NameLookup(const NameLookup&) = delete;
  NameLookup& operator=(const NameLookup&) = delete;

  /// Blocks only if the process may start no more threads.
  void begin(std::uint64_t id, const std::string& address);
  /// Its result is not wanted any more. It may be in take_found() all the same.
  void give_up(std::uint64_t id);
  /// Blocks until take_found() has `count` results, for at most `patience_ns`.
  void await(std::size_t count, std::uint64_t patience_ns);
  [[nodiscard]] std::vector<Found> take_found();

 private:
  struct Table;
  [[nodiscard]] static Table& table_of_process();
  static void run(Table& table, Resolve resolve, const std::string& address);
  void deliver(std::uint64_t id, const Endpoint& endpoint);

  Table& table_;
  Resolve resolve_;
  std::shared_ptr<Waker> waker_;
  std::vector<Found> found_;  // under the table's mutex
};

}  // namespace sluice::io
