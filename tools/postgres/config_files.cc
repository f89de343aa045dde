#include "tools/postgres/config_files.h"

#include <algorithm>
#include <fstream>

namespace sluice::postgres {
namespace {

namespace fs = std::filesystem;

/// `name` is a file or a folder, relative to `root` if it is inside.
void follow_includes(const fs::path& root, const fs::path& name, ConfigFiles& found) {
  const fs::path path = root / name;
  if (name.empty() || name.is_absolute() || *name.begin() == ".." || !fs::exists(path)) {
    found.is_complete = false;
  } else if (fs::is_directory(path)) {
    for (const fs::directory_entry& entry : fs::directory_iterator(path)) {
      if (entry.is_regular_file() && entry.path().extension() == ".conf")
        follow_includes(root, (name / entry.path().filename()).lexically_normal(), found);
    }
  } else if (std::ranges::find(found.inside, path) == found.inside.end()) {
    found.inside.push_back(path);
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) {
      const std::string setting = name_in(line);
      if (setting == "include" || setting == "include_if_exists" || setting == "include_dir")
        follow_includes(root, (name.parent_path() / path_in(line)).lexically_normal(), found);
    }
  }
}

}  // namespace

std::string name_in(const std::string& line) {
  const auto is_part = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '.';
  };
  std::string name;
  for (char c : line.substr(std::min(line.find_first_not_of(" \t"), line.size()))) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (!is_part(c)) break;
    name += c;
  }
  return name;
}

std::string path_in(const std::string& line) {
  const std::size_t name_end = line.find_first_of(" \t='", line.find_first_not_of(" \t"));
  const std::size_t begin = line.find_first_not_of(" \t=", name_end);
  if (begin == std::string::npos) return {};
  if (line[begin] == '\'') return line.substr(begin + 1, line.find('\'', begin + 1) - begin - 1);
  return line.substr(begin, line.find_first_of(" \t\r#", begin) - begin);
}

ConfigFiles find_config_files(const fs::path& data_directory) {
  ConfigFiles found;
  follow_includes(data_directory, "postgresql.conf", found);
  return found;
}

}  // namespace sluice::postgres
