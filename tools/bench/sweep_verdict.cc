#include "tools/bench/sweep_verdict.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "tools/cli/sizes.h"

namespace sluice::tools {
namespace {

struct Contender {
  std::string name;  // its values that are not those of the load
  bool is_default = true;
  std::vector<double> rates{}, p99s{};  // of the valid runs, rising
  std::vector<double> quickness{};      // 1 / p99, or 0 for a run that misses its rate. Rising
};

double middle_of(const std::vector<double>& sorted) {
  return (sorted[(sorted.size() - 1) / 2] + sorted[sorted.size() / 2]) / 2;
}

/// One stall widens the range, and decides nothing.
bool is_quick(const Contender& one) {
  return !one.quickness.empty() && middle_of(one.quickness) > 0;
}

/// Judges the contenders under one load.
class Jury {
 public:
  explicit Jury(std::vector<Contender> all)
      : all_(std::move(all)), by_latency_(std::ranges::any_of(all_, is_quick)) {}

  [[nodiscard]] std::string verdict() const {
    constexpr std::size_t kRunsMin = 3;
    if (std::ranges::any_of(all_, [](const auto& one) { return one.rates.size() < kRunsMin; }))
      return "no verdict, because each value needs three valid runs";
    const Contender& best = *std::ranges::max_element(
        all_, {}, [this](const Contender& one) { return middle_of(scores_of(one)); });
    std::vector<std::string> equals;
    bool has_default = false;
    for (const Contender& one : all_) {
      if (beats(best, one)) continue;
      equals.push_back(one.name);
      has_default |= one.is_default;
    }
    const char* const figure = by_latency_ ? "p99" : "throughput";
    if (equals.size() == all_.size())
      return fmt::format("the differences in {} are within the noise{}", figure,
                         has_default ? ", so keep the default" : "");
    std::string text = fmt::format("the best {} has {}{}: {}", figure, best.name,
                                   best.is_default ? ", the default" : "", figure_of(best));
    std::erase(equals, best.name);
    if (!equals.empty()) text += fmt::format(". Within its noise: {}", fmt::join(equals, "; "));
    const auto usual = std::ranges::find_if(all_, &Contender::is_default);
    if (usual == all_.end() || best.is_default) return text;
    return text + (has_default ? ". So the default can stay"
                               : fmt::format(". The default has {}", figure_of(*usual)));
  }

 private:
  /// Rising, and higher is better.
  [[nodiscard]] const std::vector<double>& scores_of(const Contender& one) const {
    return by_latency_ ? one.quickness : one.rates;
  }

  /// Three runs of equal settings lie apart by chance in one of ten comparisons, but then closely.
  [[nodiscard]] bool beats(const Contender& a, const Contender& b) const {
    const std::vector<double>&own = scores_of(a), &other = scores_of(b);
    return own.front() > other.back() &&
           middle_of(own) > (by_latency_ ? 1.15 : 1.03) * middle_of(other);
  }

  [[nodiscard]] std::string figure_of(const Contender& one) const {
    return by_latency_ && is_quick(one) ? fmt::format("{:.3g} ms", middle_of(one.p99s))
                                        : with_commas(middle_of(one.rates)) + " entries/s";
  }

  const std::vector<Contender> all_;
  const bool by_latency_;
};

Contender contender_of(const SweepPoint& point, std::string name, bool is_default) {
  Contender one{std::move(name), is_default};
  for (const BenchReport& run : point.runs) {
    if (!run.problem.empty()) continue;
    one.rates.push_back(run.entries_per_s());
    const std::optional<double> p99 = latency_ms(run.latency_ns, 0.99);
    if (p99) one.p99s.push_back(*p99);
    one.quickness.push_back(p99 && run.keeps_up() ? 1 / *p99 : 0);
  }
  std::ranges::sort(one.rates);
  std::ranges::sort(one.p99s);
  std::ranges::sort(one.quickness);
  return one;
}

}  // namespace

std::vector<std::string> sweep_verdicts(const Sweep& sweep) {
  using Load = std::pair<std::string, std::vector<Contender>>;
  std::vector<Load> loads;
  for (const SweepPoint& point : sweep.points) {
    std::vector<std::string> of_load, others;
    bool is_default = true;
    for (std::size_t i = 0; i < sweep.axes.size(); ++i) {
      const SweepAxis& axis = sweep.axes[i];
      (Sweep::is_of_load(axis) ? of_load : others).push_back(axis.name + "=" + point.values[i]);
      is_default &= Sweep::is_of_load(axis) || point.values[i] == axis.usual;
    }
    const std::string load = of_load.empty() ? "" : "with " + of_load.front() + ", ";
    if (others.empty()) return {};
    auto own = std::ranges::find(loads, load, &Load::first);
    if (own == loads.end()) own = loads.insert(own, {load, {}});
    own->second.push_back(
        contender_of(point, fmt::format("{}", fmt::join(others, ", ")), is_default));
  }
  std::vector<std::string> verdicts;
  for (auto& [load, contenders] : loads) {
    if (contenders.size() > 1) verdicts.push_back(load + Jury(std::move(contenders)).verdict());
  }
  return verdicts;
}

}  // namespace sluice::tools
