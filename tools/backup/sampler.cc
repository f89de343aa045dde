#include "tools/backup/sampler.h"

#include <utility>

namespace sluice::tools::backup {
namespace {

/// A sample ends with the part that reaches one of these.
constexpr std::uint64_t kSampleBytes = 64u << 20;
constexpr std::size_t kSampleParts = 256;

}  // namespace

Sampler::Sample Sampler::verify(Store& store, const Manifest& manifest, std::size_t old_parts) {
  if (old_parts > 0) next_ %= old_parts;
  Manifest chosen, others;
  std::uint64_t chosen_bytes = 0;
  for (std::size_t i = 0; i < manifest.parts.size(); ++i) {
    const bool is_old = i < old_parts;
    const Manifest::Part& part = manifest.parts[is_old ? (next_ + i) % old_parts : i];
    const bool fits = is_old && i < kSampleParts && chosen_bytes < kSampleBytes;
    const bool reads = suspects_.empty() ? fits : suspects_.contains(part.file);
    (reads ? chosen : others).parts.push_back(part);
    if (reads) chosen_bytes += part.size_bytes;
  }
  Sample sample{chosen.parts.size(), find_damage(store, chosen, chosen.parts.size(), [] {})};
  suspects_.clear();
  if (sample.damage.empty()) {
    next_ += sample.parts;
  } else {
    for (const Manifest::Part& part : chosen.parts) suspects_.insert(part.file);
  }
  for (std::string& line : find_wrong_sizes(store, others))
    sample.damage.push_back(std::move(line));
  return sample;
}

}  // namespace sluice::tools::backup
