// A file or standard input, read by a thread of its own into a bounded buffer, and cut into lines.
#pragma once

#include <cerrno>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "tools/cli/text_decoder.h"

namespace sluice::tools {

class InputReader {
 public:
  /// Reads `fd` (stays the caller's) until its end. `on_data` is called from the reader's thread
  /// whenever take() has something new to say.
  InputReader(int fd, std::function<void()> on_data, std::size_t buffer_bytes_max = 4u << 20);
  /// Ends the thread even while it waits for input.
  ~InputReader();
  InputReader(const InputReader&) = delete;
  InputReader& operator=(const InputReader&) = delete;

  /// Moves what was read since to the end of `out`. False once the end was reached (or once reading
  /// failed: error()): then that was all, and on_data will not be called again.
  [[nodiscard]] bool take(std::string& out);
  /// errno of a failed read, else 0. Meaningful once take() returned false.
  [[nodiscard]] int error() const { return error_; }

 private:
  void read_all();
  /// Waits until `fd` can be read. False: told to quit.
  [[nodiscard]] bool wait_readable() const;

  const int fd_;
  const std::function<void()> on_data_;
  const std::size_t buffer_bytes_max_;
  int quit_ = -1;  // eventfd
  std::mutex mutex_;
  std::condition_variable room_;
  std::string buffer_;
  bool at_end_ = false;
  bool quitting_ = false;
  int error_ = 0;
  std::thread thread_;
};

/// Cuts text that arrives in pieces into lines. What is longer than the bound is not kept.
class LineSplitter {
 public:
  explicit LineSplitter(std::size_t line_bytes_max) : line_bytes_max_(line_bytes_max) {}

  /// Where new input goes. Ends the life of views that next() gave out.
  [[nodiscard]] std::string& buffer();

  struct Line {
    std::string_view text;  // without the newline; empty if too_long
    bool too_long = false;
  };
  /// The next whole line; with `at_end` also a last one without newline. False: none.
  [[nodiscard]] bool next(Line& line, bool at_end);

 private:
  const std::size_t line_bytes_max_;
  std::string buffer_;
  std::size_t begin_ = 0;    // of the line that comes next
  std::size_t scanned_ = 0;  // no newline in [begin_, scanned_)
  bool overlong_ = false;    // the front of this line was thrown away already
};

/// The lines of a file or of standard input, taken as they arrive and while there is room for them.
class LineInput {
 public:
  /// As InputReader and LineSplitter. With `decodes`, the input passes a TextDecoder.
  LineInput(int fd, std::function<void()> on_data, std::size_t line_bytes_max, bool decodes = false)
      : reader_(fd, std::move(on_data)), splitter_(line_bytes_max), decodes_(decodes) {}

  /// Calls take(LineSplitter::Line) for each line that is there, while has_room(). False once the
  /// input has ended and all its lines were taken. If it returns true although there is room, then
  /// on_data will be called: the reader was asked after the last whole line, never before it. Input
  /// that came while there was no room has had its call already. If reading failed, what follows
  /// the last newline is not taken.
  template <class HasRoom, class Take>
  [[nodiscard]] bool take_lines(HasRoom&& has_room, Take&& take) {
    bool asked = false;
    for (LineSplitter::Line line; has_room();) {
      // Where reading failed, the last line may be a part of one.
      if (splitter_.next(line, /*at_end=*/!more_ && error() == 0)) {
        take(line);
      } else if (!more_ || asked) {
        return more_;
      } else {
        more_ = decodes_ ? take_decoded() : reader_.take(splitter_.buffer());
        asked = true;
      }
    }
    return true;
  }

  /// errno of a failed read, EILSEQ for invalid UTF-16, else 0. Meaningful once take_lines()
  /// returned false.
  [[nodiscard]] int error() const { return is_invalid_ ? EILSEQ : reader_.error(); }
  [[nodiscard]] bool is_utf16() const { return decoder_.is_utf16(); }

 private:
  [[nodiscard]] bool take_decoded() {
    std::string piece;
    const bool more = reader_.take(piece);
    is_invalid_ = !decoder_.decode(piece, !more && reader_.error() == 0, splitter_.buffer());
    return more && !is_invalid_;
  }

  InputReader reader_;
  LineSplitter splitter_;
  const bool decodes_;
  TextDecoder decoder_;
  bool is_invalid_ = false;
  bool more_ = true;  // the reader may have more
};

}  // namespace sluice::tools
