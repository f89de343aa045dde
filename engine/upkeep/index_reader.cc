#include "engine/upkeep/index_reader.h"

#include <utility>

#include "engine/storage/index_files.h"
#include "wire/check.h"

namespace sluice::upkeep {

IndexReader::IndexReader(Context& context, Done done) : context_(context), done_(std::move(done)) {}

void IndexReader::read(std::string name, std::uint64_t offset, std::size_t size_bytes) {
  SLUICE_CHECK(gone());
  used_ = true;
  offset_ = offset;
  filled_ = 0;
  bytes_.resize(size_bytes);
  if (file_ != io::Handle::kNone && name == name_) return read_more();
  close();
  name_ = std::move(name);
  path_ = storage::index_directory(context_.directory) + "/" + name_;
  context_.io.open(opened_, path_.c_str(), {.read_only = true});
}

void IndexReader::on_opened(std::int32_t result) {
  if (result < 0) return end(-result);
  file_ = static_cast<io::Handle>(result);
  if (!stopping_) read_more();
}

void IndexReader::read_more() {
  context_.io.read(read_, file_, std::span(bytes_).subspan(filled_), offset_ + filled_);
}

void IndexReader::on_read(std::int32_t result) {
  if (result <= 0) return end(-result);
  filled_ += static_cast<std::size_t>(result);
  filled_ < bytes_.size() && !stopping_ ? read_more() : end(0);
}

void IndexReader::end(int error) {
  if (stopping_) return;
  if (!storage::is_passing(error)) return done_(std::span(bytes_).first(filled_));
  close();
  context_.commit.files().files().close_idle();
  paused_ = true;
}

void IndexReader::close() {
  SLUICE_CHECK(gone());
  if (file_ != io::Handle::kNone) context_.io.close(file_);
  file_ = io::Handle::kNone;
}

void IndexReader::tick() {
  paused_ = false;
  if (std::exchange(used_, false) || !gone()) return;
  close();
  bytes_ = std::vector<std::byte>();
}

}  // namespace sluice::upkeep
