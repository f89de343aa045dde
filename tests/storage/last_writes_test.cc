// engine/storage/last_writes: a start waits for the files that a killed process still writes to.
#include "engine/storage/last_writes.h"

#include <gtest/gtest.h>

#include <string>

#include "engine/io/blocking.h"
#include "tests/storage/stream_on_disk.h"

namespace sluice::storage {
namespace {

TEST(LastWrites, AStartWaitsWhileAFileIsInUse) {
  StreamOnDisk stream;
  io::Io& io = stream.io();
  const std::string path = stream.root() + "/spare-1";
  const auto file = io::run_blocking(io, [&](io::Completion& opened) {
    io.open(opened, path.c_str(), {.create = true, .in_use = true});
  });
  ASSERT_GE(file, 0);
  int looks = 0;
  const auto end_at_third_look = [&] {
    if (++looks == 3) io.close(io::Handle{file});
    return false;
  };
  EXPECT_EQ(wait_for_last_writes(io, stream.root(), end_at_third_look), "");
  EXPECT_EQ(looks, 3);
}

}  // namespace
}  // namespace sluice::storage
