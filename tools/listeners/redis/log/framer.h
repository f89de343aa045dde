// Finds the ends of RESP messages in bytes that arrive in any parts. It skips values by their
// sizes, and keeps only the beginning of a message. It does no IO.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <string_view>

namespace sluice::redis {

class Framer {
 public:
  enum class Source : std::uint8_t {
    kClient,   // commands, also inline ones
    kStream,   // commands of the replication stream
    kReplies,  // of RESP2 and RESP3, without pushes and attributes
  };

  explicit Framer(Source source) : source_(source) {}

  /// Removes the bytes of one message from the front. Returns true if that message has ended.
  /// Precondition: !is_lost().
  [[nodiscard]] bool take(std::string_view& bytes) {
    while (!bytes.empty() && !is_lost_) {
      if (values_left_ == 0) begin_message(bytes.front());
      const bool ends_value = bulk_bytes_left_ > 0 ? take_bulk(bytes) : take_line(bytes);
      if (ends_value && --values_left_ == 0) return !is_lost_;
    }
    return false;
  }

  /// True after bytes that the source should not have. No later end is known then.
  [[nodiscard]] bool is_lost() const { return is_lost_; }

  [[nodiscard]] bool is_between_messages() const { return values_left_ == 0 && !is_lost_; }

  // These describe the message that has just ended. Each has at most 32 bytes.

  /// The first word of a command, in lower case.
  [[nodiscard]] std::string_view name() const { return words_[0].view(); }
  /// Its second word, as it was sent.
  [[nodiscard]] std::string_view argument() const { return words_[1].view(); }
  /// The number of its words, unless it is an inline command.
  [[nodiscard]] std::int64_t word_count() const { return word_count_; }
  /// The line of a reply that is an error. Empty for other replies.
  [[nodiscard]] std::string_view error() const { return words_[0].view(); }
  /// True for an inline command without any byte, which Redis skips.
  [[nodiscard]] bool is_empty_line() const { return is_empty_line_; }

  static constexpr char lowered(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }

 private:
  static constexpr std::size_t kHeadBytes = 32;

  /// The beginning of a text.
  struct Head {
    void append(std::string_view more) {
      size += more.copy(bytes.data() + size, bytes.size() - size);
    }
    [[nodiscard]] std::string_view view() const { return {bytes.data(), size}; }

    std::array<char, kHeadBytes> bytes{};
    std::size_t size = 0;
  };

  static constexpr std::int64_t kCountMax = std::int64_t{1} << 40;

  void begin_message(char type) {
    values_left_ = 1;
    lines_ = words_[0].size = words_[1].size = 0;
    is_empty_line_ = false;
    is_lost_ = source_ == Source::kStream && type != '*';
  }

  bool take_bulk(std::string_view& bytes) {
    const std::size_t size = std::min<std::uint64_t>(bulk_bytes_left_, bytes.size());
    // The first line of a command has its count, and each further one the size of a word.
    if (source_ != Source::kReplies && lines_ - 2 < words_.size() && bulk_bytes_left_ > 2) {
      add_to_word(lines_ - 2, bytes.substr(0, bulk_bytes_left_ - 2));
    }
    bytes.remove_prefix(size);
    bulk_bytes_left_ -= size;
    return bulk_bytes_left_ == 0;
  }

  bool take_line(std::string_view& bytes) {
    const std::size_t end = bytes.find('\n');
    std::string_view line = bytes.substr(0, end);
    bytes.remove_prefix(std::min(line.size() + 1, bytes.size()));
    if (end == std::string_view::npos || line_.size > 0) {
      line_.append(line);
      // No count is so long. Redis needs no '\n' after one, and could find commands in the rest.
      const bool is_count = lines_ > 0 || line_.view().starts_with('*');
      if (source_ == Source::kClient && is_count && line_.size == kHeadBytes) return lose();
      if (end == std::string_view::npos) return false;
      line = line_.view();
      line_.size = 0;
    }
    line = line.substr(0, kHeadBytes);
    const bool is_first = lines_++ == 0;
    if (source_ == Source::kReplies) return read_reply_line(line, is_first);
    if (is_first && !line.starts_with('*')) return read_inline(line);
    // Redis skips an array without words, and takes only strings as words.
    const std::int64_t count = count_of(line);
    if (is_first ? count < 1 : count < 0 || line.front() != '$') return lose();
    if (is_first) word_count_ = count;
    return is_first ? begin_array(count) : begin_bulk(count);
  }

  bool read_reply_line(std::string_view line, bool is_first) {
    switch (line.empty() ? '\n' : line.front()) {
      case '-':
        if (is_first) words_[0].append(line);
        return true;
      case '+':
      case ':':
      case ',':
      case '#':
      case '_':
      case '(':
        return true;
      case '$':
      case '=':
      case '!':
        return begin_bulk(count_of(line));
      case '*':
      case '~':
        return begin_array(count_of(line));
      case '%':
        return begin_array(2 * count_of(line));
      default:
        return lose();
    }
  }

  /// Quotes and other spaces stay in the words.
  bool read_inline(std::string_view line) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    is_empty_line_ = line.empty();
    for (std::size_t number = 0; number < words_.size(); ++number) {
      const std::string_view word = line.substr(0, line.find(' '));
      add_to_word(number, word);
      line.remove_prefix(std::min(word.size() + 1, line.size()));
    }
    return true;
  }

  /// Returns the number after the type. -1 is a null, and less means that the line is malformed.
  static std::int64_t count_of(std::string_view line) {
    if (line.size() < 3 || line.size() == kHeadBytes || line.back() != '\r') return -2;
    std::int64_t count = 0;
    const auto [end, error] = std::from_chars(line.data() + 1, &line.back(), count);
    return error == std::errc() && end == &line.back() && count >= -1 && count <= kCountMax ? count
                                                                                            : -2;
  }

  bool begin_array(std::int64_t count) {
    if (count < -1 || values_left_ > kCountMax) return lose();
    values_left_ += std::max<std::int64_t>(count, 0);
    return true;
  }

  bool begin_bulk(std::int64_t size) {
    if (size < -1) return lose();
    if (size >= 0) bulk_bytes_left_ = static_cast<std::uint64_t>(size) + 2;
    return size < 0;
  }

  void add_to_word(std::size_t number, std::string_view bytes) {
    Head& word = words_[number];
    word.append(bytes);
    if (number > 0) return;
    for (std::size_t at = 0; at < word.size; ++at) word.bytes[at] = lowered(word.bytes[at]);
  }

  bool lose() {
    is_lost_ = true;
    return false;
  }

  Source source_;
  bool is_lost_ = false, is_empty_line_ = false;
  std::int64_t word_count_ = 0;
  std::int64_t values_left_ = 0;       // of this message, with those inside of its arrays
  std::uint64_t bulk_bytes_left_ = 0;  // with the end of the line
  std::size_t lines_ = 0;              // of this message, without the bytes of its strings
  Head line_;                          // a line that has not ended
  std::array<Head, 2> words_;
};

}  // namespace sluice::redis
