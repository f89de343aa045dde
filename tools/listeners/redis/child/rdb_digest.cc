#include "tools/listeners/redis/child/rdb_digest.h"

#include <bit>
#include <charconv>
#include <cstring>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

namespace sluice::redis {
namespace {

using Hash = std::uint64_t;

enum RdbCode : std::uint8_t {
  kRdbString = 0,
  kRdbSet = 2,
  kRdbHash = 4,
  kRdbSortedSet = 5,
  kRdbModule = 7,
  kRdbIntset = 11,
  kRdbHashListpack = 16,
  kRdbSortedSetListpack = 17,
  kRdbList = 18,
  kRdbStream = 19,
  kRdbSetListpack = 20,
  kRdbStreamWithActiveTimes = 21,
  kRdbValkeyHashWithTimes = 22,
  kRdbHashWithTimes = 24,
  kRdbHashListpackWithTimes = 25,
  kRdbStreamWithProducers = 26,
  kRdbStreamWithNacks = 27,
  kRdbArray = 28,
  kRdbFunction = 245,
  kRdbModuleData = 247,
  kRdbIdleTime = 248,
  kRdbFrequency = 249,
  kRdbField = 250,
  kRdbSizes = 251,
  kRdbExpiry = 252,
  kRdbDatabase = 254,
  kRdbEnd = 255,
};

/// Depends on the order of its arguments. A sum of such results does not.
Hash chain(Hash hash, std::uint64_t next) {
  hash = (hash ^ 0x9E37'79B9'7F4A'7C15) * 0xBF58'476D'1CE4'E5B9;
  hash = (std::rotl(hash, 29) + next) * 0x94D0'49BB'1331'11EB;
  hash = (hash ^ hash >> 32) * 0xD6E8'FEB8'6659'FD93;
  return hash ^ hash >> 29;
}

Hash chain_all(std::initializer_list<std::uint64_t> numbers) {
  Hash hash = 0;
  for (const std::uint64_t number : numbers) hash = chain(hash, number);
  return hash;
}

/// The result does not depend on how the text is divided.
class TextHash {
 public:
  void add(std::string_view part) {
    while (!part.empty()) {
      const std::size_t at = size_ % sizeof word_;
      const std::size_t size = part.copy(reinterpret_cast<char*>(&word_) + at, sizeof word_ - at);
      part.remove_prefix(size);
      size_ += size;
      if (size_ % sizeof word_ == 0) hash_ = chain(hash_, std::exchange(word_, 0));
    }
  }
  [[nodiscard]] Hash value() const { return chain(chain(hash_, word_), size_); }

 private:
  Hash hash_ = 0;
  std::uint64_t word_ = 0, size_ = 0;
};

/// A listpack does not keep the sign of zero.
Hash hash_score(double score) { return std::bit_cast<Hash>(score == 0 ? 0.0 : score); }

// Arguments in braces are evaluated in their order, which the reading relies on.
class RdbReader {
 public:
  explicit RdbReader(RdbInput& input) : in_(input) {}

  RdbDigest read(std::string_view before_key) {
    constexpr std::size_t kMagicBytes = 9;
    std::string magic;
    in_.bytes(kMagicBytes, [&](std::string_view part) { magic += part; });
    is_valkey_ = magic.starts_with("VALKEY");
    if (!is_valkey_ && !magic.starts_with("REDIS")) throw UnknownRdb("the file is no RDB");
    while (in_.peek() != kRdbEnd) {
      if (in_.peek() >= kRdbFunction) {
        read_opcode(in_.byte());
        continue;
      }
      in_.insert(before_key);
      const std::uint8_t type = in_.byte();
      sum_ += chain_all({database_, std::exchange(expiry_, 0), string(), value(type)});
    }
    in_.finish();
    return {sum_, items_};
  }

 private:
  [[noreturn]] static void refuse(std::uint64_t code) {
    throw UnknownRdb("the RDB has the unknown type " + std::to_string(code));
  }

  Hash text(std::string_view bytes) {
    ++items_;
    TextHash hash;
    hash.add(bytes);
    return hash.value();
  }

  Hash string() {
    ++items_;
    TextHash hash;
    in_.string([&hash](std::string_view part) { hash.add(part); });
    return hash.value();
  }

  void skip_lengths(int count) {
    for (; count > 0; --count) in_.length();
  }

  /// Returns the sum of as many elements as the next length says.
  Hash sum(const auto& element) {
    Hash hash = 0;
    for (std::uint64_t left = in_.length(); left > 0; --left) hash += element();
    return hash;
  }

  Hash sum_of_listpack(const auto& element) {
    const std::string bytes = in_.whole_string();
    Hash hash = 0;
    for (Listpack pack(bytes); !pack.at_end();) hash += element(pack);
    return hash;
  }

  void read_opcode(std::uint8_t code) {
    switch (code) {
      case kRdbFunction:
        sum_ += string();
        return;
      case kRdbModuleData:
        (void)module_value();
        return;
      case kRdbIdleTime:
        return skip_lengths(1);
      case kRdbFrequency:
        in_.byte();
        return;
      case kRdbField:
        string();
        string();
        return;
      case kRdbSizes:
        return skip_lengths(2);
      case kRdbExpiry:
        expiry_ = in_.little_endian(8);
        return;
      case kRdbDatabase:
        database_ = in_.length();
        return;
      default:
        refuse(code);
    }
  }

  Hash value(std::uint8_t type) {
    // The two servers give different meanings to the numbers from here on.
    if (type >= kRdbValkeyHashWithTimes && is_valkey_ != (type == kRdbValkeyHashWithTimes))
      refuse(type);
    switch (type) {
      case kRdbString:
        return chain(kRdbString, string());
      case kRdbList:
        return chain(kRdbList, list());
      case kRdbSet:
      case kRdbSetListpack:
      case kRdbIntset:
        return chain(kRdbSet, set(type));
      case kRdbSortedSet:
      case kRdbSortedSetListpack:
        return chain(kRdbSortedSet, sorted_set(type));
      case kRdbHash:
      case kRdbHashListpack:
      case kRdbValkeyHashWithTimes:
      case kRdbHashWithTimes:
      case kRdbHashListpackWithTimes:
        return chain(kRdbHash, fields(type));
      case kRdbStream:
      case kRdbStreamWithActiveTimes:
      case kRdbStreamWithProducers:
      case kRdbStreamWithNacks:
        return chain(kRdbStream, stream(type));
      case kRdbArray:
        return chain(kRdbArray, array());
      case kRdbModule:
        return chain(kRdbModule, module_value());
      default:
        refuse(type);
    }
  }

  Hash list() {
    constexpr std::uint64_t kPlainNode = 1;
    Hash hash = 0;
    for (std::uint64_t nodes = in_.length(); nodes > 0; --nodes) {
      if (in_.length() == kPlainNode) {
        hash = chain(hash, string());
        continue;
      }
      const std::string bytes = in_.whole_string();
      for (Listpack pack(bytes); !pack.at_end();) hash = chain(hash, text(pack.next()));
    }
    return hash;
  }

  Hash set(std::uint8_t type) {
    if (type == kRdbSet) return sum([this] { return string(); });
    if (type == kRdbSetListpack)
      return sum_of_listpack([this](Listpack& pack) { return text(pack.next()); });
    constexpr std::size_t kHeaderBytes = 8;
    const std::string bytes = in_.whole_string();
    const std::size_t width = bytes.empty() ? 0 : static_cast<unsigned char>(bytes.front());
    if (width != 2 && width != 4 && width != 8) refuse(type);
    Hash hash = 0;
    for (std::size_t at = kHeaderBytes; at + width <= bytes.size(); at += width) {
      std::uint64_t number = 0;
      std::memcpy(&number, &bytes[at], width);
      hash += text(std::to_string(with_sign(number, 8 * width)));
    }
    return hash;
  }

  Hash sorted_set(std::uint8_t type) {
    if (type == kRdbSortedSet) {
      return sum([this] {
        return chain_all({string(), hash_score(std::bit_cast<double>(in_.little_endian(8)))});
      });
    }
    return sum_of_listpack([this](Listpack& pack) {
      const Hash member = text(pack.next());
      const std::string_view digits = pack.next();
      double score = 0;
      std::from_chars(digits.data(), digits.data() + digits.size(), score);
      return chain_all({member, hash_score(score)});
    });
  }

  /// A field that never expires has the time 0.
  Hash fields(std::uint8_t type) {
    const std::uint64_t earliest = type >= kRdbHashWithTimes ? in_.little_endian(8) : 0;
    if (type == kRdbHashListpack || type == kRdbHashListpackWithTimes) {
      return sum_of_listpack([&](Listpack& pack) {
        return chain_all({text(pack.next()), text(pack.next()),
                          type == kRdbHashListpack ? 0 : static_cast<Hash>(pack.next_number())});
      });
    }
    return sum([&] {
      const std::uint64_t later = type == kRdbHashWithTimes ? in_.length() : 0;
      const Hash name = string(), content = string();
      std::uint64_t time = later != 0 ? earliest + later - 1 : 0;
      if (type == kRdbValkeyHashWithTimes) time = in_.little_endian(8);
      return chain_all({name, content, time == ~std::uint64_t{0} ? 0 : time});
    });
  }

  Hash stream(std::uint8_t type) {
    const Hash entries = sum([this] { return stream_node(); });
    const Hash end = chain_all({in_.length(), in_.length(), in_.length()});  // length, last id
    skip_lengths(5);  // the first id, the last deleted id, the count of all entries
    const Hash groups = sum([&] { return stream_group(type); });
    if (type >= kRdbStreamWithProducers) skip_producers();
    return chain_all({entries, end, groups});
  }

  /// The entries of a node are relative to its first id and its first fields.
  Hash stream_node() {
    constexpr std::int64_t kDeleted = 1, kHasFirstFields = 2;
    const std::string first_id = in_.whole_string(), bytes = in_.whole_string();
    std::array<std::uint64_t, 2> base{};
    if (first_id.size() != sizeof base) refuse(kRdbStream);
    std::memcpy(base.data(), first_id.data(), sizeof base);
    Listpack pack(bytes);
    pack.next();  // the counts of valid and of deleted entries
    pack.next();
    std::vector<Hash> names;
    for (auto left = pack.next_number(); left > 0; --left) names.push_back(text(pack.next()));
    pack.next();

    Hash hash = 0;
    for (; !pack.at_end(); pack.next()) {  // an entry ends with its number of elements
      const std::int64_t flags = pack.next_number();
      Hash entry = 0;
      for (const std::uint64_t half : base) {
        entry = chain(entry, std::byteswap(half) + static_cast<std::uint64_t>(pack.next_number()));
      }
      if ((flags & kHasFirstFields) != 0) {
        for (const Hash name : names) entry = chain_all({entry, name, text(pack.next())});
      } else {
        for (auto left = pack.next_number(); left > 0; --left)
          entry = chain_all({entry, text(pack.next()), text(pack.next())});
      }
      if ((flags & kDeleted) == 0) hash += entry;
    }
    return hash;
  }

  Hash stream_id() { return chain_all({in_.little_endian(8), in_.little_endian(8)}); }

  Hash stream_group(std::uint8_t type) {
    const Hash head = chain_all({string(), in_.length(), in_.length()});  // name, last id
    in_.length();                                                         // the entries read
    const Hash pending = sum([this] {
      const Hash id = stream_id();
      in_.little_endian(8);  // the time and the count of its deliveries
      in_.length();
      return id;
    });
    const Hash owners = sum([&] {
      const Hash consumer = string();
      in_.little_endian(8);
      if (type >= kRdbStreamWithActiveTimes) in_.little_endian(8);
      return sum([&] { return chain(consumer, stream_id()); });
    });
    if (type >= kRdbStreamWithNacks) sum([this] { return stream_id(); });  // those without an owner
    return chain_all({head, pending, owners});
  }

  /// Each Redis forgets the ids of `XADD ... IDMP` by its own clock.
  void skip_producers() {
    skip_lengths(2);
    sum([this] {
      string();
      return sum([this] { return chain_all({string(), in_.length(), in_.length()}); });
    });
    skip_lengths(2);
  }

  Hash array() {
    constexpr std::uint64_t kInteger = 1, kDouble = 2;
    std::uint64_t left = in_.length();
    Hash hash = in_.length() != 0 ? in_.length() + 1 : 0;  // the place of the last ARINSERT
    for (; left > 0; --left) {
      const std::uint64_t position = in_.length(), tag = in_.length();
      const bool is_number = tag == kInteger || tag == kDouble;
      hash += chain(position, is_number ? chain(tag, in_.little_endian(8)) : string());
    }
    return hash;
  }

  /// Returns the module's type without its version.
  Hash module_value() {
    constexpr std::uint64_t kEnd = 0, kUnsigned = 2, kFloat = 3, kDouble = 4, kString = 5;
    const std::uint64_t id = in_.length();
    for (std::uint64_t code = in_.length(); code != kEnd; code = in_.length()) {
      if (code > kString) refuse(kRdbModule);
      if (code <= kUnsigned) in_.length();
      if (code == kFloat || code == kDouble) in_.little_endian(code == kFloat ? 4 : 8);
      if (code == kString) string();
    }
    return id >> 10;
  }

  RdbInput& in_;
  bool is_valkey_ = false;
  std::uint64_t database_ = 0, expiry_ = 0, items_ = 0;
  Hash sum_ = 0;
};

}  // namespace

RdbDigest digest_rdb(RdbInput& input, std::string_view before_key) {
  return RdbReader(input).read(before_key);
}

}  // namespace sluice::redis
