// Finds places for the labels of a plot, so that they cover neither each other nor a point.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

namespace sluice::tools {

/// In pixels; y grows downwards.
struct PlotBox {
  double left = 0, top = 0, right = 0, bottom = 0;

  [[nodiscard]] bool overlaps(const PlotBox& other) const {
    return left < other.right && other.left < right && top < other.bottom && other.top < bottom;
  }
  [[nodiscard]] bool contains(const PlotBox& other) const {
    return left <= other.left && other.right <= right && top <= other.top && other.bottom <= bottom;
  }
};

class PlotLabels {
 public:
  static constexpr double kLineHeight = 14;

  explicit PlotLabels(const PlotBox& area) : area_(area) {}

  /// No later label covers `box`.
  void keep_free(const PlotBox& box) { taken_.push_back(box); }

  /// Takes the nearest free place to the right or left of (x, y). Nothing if there is none.
  [[nodiscard]] std::optional<PlotBox> place(double x, double y, double width) {
    for (int step = 0; step <= kStepsMax; ++step) {
      const double gap = kGap + step * kLineHeight / 2;
      for (const double rise : {step * kLineHeight, -step * kLineHeight}) {
        for (const double left : {x + gap, x - gap - width}) {
          const double top = y - rise - kLineHeight / 2;
          const PlotBox box{left, top, left + width, top + kLineHeight};
          if (is_free(box)) return taken_.emplace_back(box);
        }
      }
    }
    return {};
  }

 private:
  static constexpr double kGap = 12;
  static constexpr int kStepsMax = 10;

  [[nodiscard]] bool is_free(const PlotBox& box) const {
    return area_.contains(box) &&
           std::ranges::none_of(taken_, [&](const PlotBox& other) { return other.overlaps(box); });
  }

  PlotBox area_;
  std::vector<PlotBox> taken_;
};

}  // namespace sluice::tools
