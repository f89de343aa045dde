// Reads records back from their segments. Most lie next to each other. Blocks; for start-up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "engine/io/buffer.h"
#include "engine/io/io.h"
#include "segments/record.h"

namespace sluice::storage {

class RecordReader {
 public:
  RecordReader(io::Io& io, std::string directory, bool direct)
      : io_(io), directory_(std::move(directory)), direct_(direct) {}
  ~RecordReader() { close(); }
  RecordReader(const RecordReader&) = delete;
  RecordReader& operator=(const RecordReader&) = delete;

  /// Its bytes, until the next call. Empty: problem().
  [[nodiscard]] std::span<const std::byte> read(const segments::Location& at);
  [[nodiscard]] const std::string& problem() const { return problem_; }
  /// The line for a record that is not what the index names.
  [[nodiscard]] std::string changed(const segments::Location& at) const;

 private:
  static constexpr std::size_t kWindowBytes = 1u << 20;

  bool fill(const segments::Location& at);
  [[nodiscard]] bool ends_before(const std::string& path, std::uint64_t offset) const;
  bool fail(const std::string& path, int error);
  void close();

  io::Io& io_;
  std::string directory_;
  bool direct_;
  io::AlignedBuffer window_{kWindowBytes};
  Epoch epoch_;
  io::Handle file_ = io::Handle::kNone;
  std::size_t begin_ = 0, filled_ = 0;  // of the window, in the file
  std::string problem_;
};

}  // namespace sluice::storage
