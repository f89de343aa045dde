// Splits a PEM file into lines, whichever programs have written its parts. For .cc files only.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace sluice::tls {

struct PemLine {
  std::string text{};  // not empty, and without spaces or byte order marks at its ends
  std::size_t number = 0;
  bool is_indented = false;
  bool is_recoded = false;  // it is in UTF-16, or CR alone separates it from another line
};

[[nodiscard]] std::vector<PemLine> pem_lines(std::string_view bytes);

}  // namespace sluice::tls
