#include "engine/upkeep/file_queue.h"

#include <cerrno>
#include <utility>

namespace sluice::upkeep {

FileQueue::FileQueue(io::Io& io, std::string directory)
    : io_(io),
      directory_(std::move(directory)),
      replacer_(io, directory_, [this](std::int32_t result) { on_done(result); }) {}

void FileQueue::write(std::string name, std::vector<std::byte> bytes, Done done) {
  add({std::move(name), false, std::move(bytes), std::move(done)});
}

void FileQueue::make_directory() {
  int error = 0;
  (void)io_.make_directory(directory_.c_str(), error);  // if it fails, so will the write
}

void FileQueue::remove(std::string path, Done done) {
  add({std::move(path), true, {}, std::move(done)});
}

void FileQueue::add(Job job) {
  jobs_.push_back(std::move(job));
  if (jobs_.size() == 1) begin();
}

void FileQueue::begin() {
  Job& job = jobs_.front();
  if (job.removes) return io_.unlink(removed_, job.name.c_str());
  replacer_.write(job.name, std::move(job.bytes));
}

void FileQueue::on_done(std::int32_t result) {
  const Job job = std::move(jobs_.front());
  jobs_.pop_front();
  if (!job.removes) error_ = result < 0 ? -result : 0;
  if (int error = 0; !job.removes && result == -ENOENT) {
    const bool is_made = io_.make_directory(directory_.c_str(), error).has_value();
    was_removed_ |= is_made;
    error_ = is_made ? 0 : error;
  }
  if (!jobs_.empty()) begin();
  if (job.done) job.done(result >= 0 || (job.removes && result == -ENOENT));
}

}  // namespace sluice::upkeep
