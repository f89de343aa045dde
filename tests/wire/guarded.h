// The test that each format with a checksum has to pass.
#pragma once

#include <gtest/gtest.h>

#include "tests/wire/bytes.h"

namespace sluice::test {

/// Every flipped byte of the first `size`, and every length below it, is refused by `reads`.
void expect_guarded(const Bytes& good, std::size_t size, auto&& reads) {
  ASSERT_TRUE(reads(good));
  for (std::size_t at = 0; at < size; ++at) {
    Bytes bad = good;
    bad[at] ^= std::byte{0x10};
    EXPECT_FALSE(reads(bad)) << at;
    EXPECT_FALSE(reads(first(good, at))) << at;
  }
}

}  // namespace sluice::test
