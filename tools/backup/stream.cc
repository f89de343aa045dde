#include "tools/backup/stream.h"

#include <utility>
#include <vector>

#include "tools/cli/errors.h"

namespace sluice::tools::backup {

Stream::Stream(io::Io& io, std::string directory, const segments::Options& options)
    : options_(options), writer_(io, std::move(directory), options) {
  check();
}

void Stream::begin_log(GroupId group, const Point& start, std::span<const std::byte> remembered) {
  std::vector<std::vector<std::byte>> pieces;
  if (!remembered.empty()) pieces.emplace_back(remembered.begin(), remembered.end());
  writer_.begin_log(group, start, pieces);
  check();
}

void Stream::append(BatchView batch) {
  writer_.append(batch);
  check();
}

void Stream::set_deleted(GroupId first, const segments::DeletedPage& page) {
  writer_.set_deleted(first, page);
  check();
}

void Stream::set_term(GroupId group, Term term) {
  writer_.set_hard_state(group, term, kNoNode);
  check();
}

void Stream::finish() {
  writer_.finish();
  check();
}

void Stream::check() const {
  if (!writer_.failure().empty()) throw Failure(writer_.failure());
}

}  // namespace sluice::tools::backup
