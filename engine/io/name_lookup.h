// Looks up the addresses of names in a thread of its own: getaddrinfo(3) blocks, for many seconds
// if no name server answers.
#pragma once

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

  /// `waker` is woken when take_found() has something. Starts the thread.
  NameLookup(Resolve resolve, std::shared_ptr<Waker> waker);
  /// Does not wait for a lookup that is under way: the thread ends behind it.
  ~NameLookup();
  NameLookup(const NameLookup&) = delete;
  NameLookup& operator=(const NameLookup&) = delete;

  void begin(std::uint64_t id, std::string address);
  /// Its result is not wanted any more. It may be in take_found() all the same.
  void give_up(std::uint64_t id);
  [[nodiscard]] std::vector<Found> take_found();

 private:
  struct Shared;
  static void run(const std::shared_ptr<Shared>& shared);
  std::shared_ptr<Shared> shared_;
};

}  // namespace sluice::io
