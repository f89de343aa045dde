#include "tools/cli/table.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "wire/printable.h"

namespace sluice::tools {

std::string table_text(const std::vector<std::vector<std::string>>& cells) {
  // A cell may have text from another machine.
  auto rows = cells;
  for (auto& row : rows) {
    for (std::string& cell : row) cell = printable(cell, std::string::npos);
  }
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) line += fmt::format("{:<{}}  ", row[i], widths[i]);
    line.erase(line.find_last_not_of(' ') + 1);
    text += line + "\n";
  }
  return text;
}

}  // namespace sluice::tools
