#include "tools/node/directory.h"

#include "tools/cli/errors.h"

namespace sluice::tools {

DirectoryState look_into_directory(const std::string& data_dir) {
  const auto state = joining::look_into_directory(data_dir);
  if (!state) throw Failure(state.error());
  return *state;
}

}  // namespace sluice::tools
