#include "tools/listeners/redis/repair/skipper.h"

#include <algorithm>

#include "tools/listeners/redis/error.h"

namespace sluice::redis {
namespace {

std::string describe_command(const Value& command) {
  constexpr std::size_t kWordsMax = 8, kWordBytesMax = 64;
  std::vector<std::string> words;
  for (const Value& word : command.items) {
    if (words.size() == kWordsMax) {
      words.emplace_back("...");
      break;
    }
    words.push_back(word.text.size() > kWordBytesMax ? word.text.substr(0, kWordBytesMax) + "..."
                                                     : word.text);
  }
  std::string line = join_setting(words);
  line.pop_back();
  return line;
}

/// Of a transaction, it shows the commands with the name that the error has.
std::string describe_write(std::string_view write, const std::string& error) {
  constexpr std::size_t kCommandsBytesMax = 600;
  std::string all, named;
  for (Value command; parse_value(write, command) == Parsed::kWhole;) {
    std::string name = command.at(0).text;
    std::ranges::transform(name, name.begin(), Framer::lowered);
    const bool is_named = error.contains('\'' + name + '\'') || error.contains('\'' + name + '|');
    std::string& list = is_named ? named : all;
    if (list.size() < kCommandsBytesMax)
      list += (list.empty() ? "" : "; ") + describe_command(command);
  }
  return (named.empty() ? all : named).substr(0, kCommandsBytesMax) + " (" + error + ")";
}

}  // namespace

std::vector<SkippedWrite> Skipper::feed(std::string_view bytes, RedisProcess& redis,
                                        Blocks& unnamed) {
  constexpr std::uint64_t kFirstWrites = 10'000, kBlockBytes = 16u << 10;
  std::vector<SkippedWrite> skipped;
  std::string block;
  const auto feed_block = [&] {
    const std::uint64_t number = redis.fed_offset() / kBlockBytes;
    if (!block.empty() && !redis.feed_and_wait(block).empty()) unnamed.insert(number);
    block.clear();
  };
  while (!bytes.empty()) {
    const std::string_view before = bytes;
    const bool has_ended = framer_.take(bytes);
    if (framer_.is_lost()) throw Error("the stream in the log is malformed");
    write_ += before.substr(0, before.size() - bytes.size());
    if (!has_ended) continue;
    if (framer_.name() == "multi") is_in_transaction_ = true;
    if (framer_.name() == "exec") is_in_transaction_ = false;
    if (is_in_transaction_) continue;
    const std::uint64_t offset = redis.fed_offset() + block.size();
    if (offset / kBlockBytes != redis.fed_offset() / kBlockBytes) feed_block();
    if (++writes_ > kFirstWrites && !failing_.contains(offset / kBlockBytes)) {
      block += write_;
    } else {  // `block` is empty
      for (const std::string& error : redis.feed_and_wait(write_))
        skipped.push_back({offset, describe_write(write_, error)});
    }
    write_.clear();
  }
  feed_block();
  return skipped;
}

}  // namespace sluice::redis
