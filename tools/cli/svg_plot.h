// A chart as an SVG file: lines and marked points over two axes, linear or logarithmic. No library,
// no script, no font of its own: one file that every browser shows.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace sluice::tools {

struct PlotPoint {
  double x = 0, y = 0;
};

struct PlotRange {
  double x = 0, low = 0, high = 0;
};

struct PlotSeries {
  std::string name;  // in the legend
  std::vector<PlotPoint> points;
  bool line = true;                 // join them, in their order
  bool markers = true;              // a dot at each
  std::vector<PlotRange> ranges{};  // vertical bars
};

struct PlotTick {
  double at = 0;
  std::string label;  // empty on the x axis: the tick only widens the axis
};

struct PlotAxis {
  std::string label;
  bool logarithmic = false;     // values <= 0 are left out
  std::vector<PlotTick> ticks;  // empty: chosen
  bool from_zero = false;       // of a linear axis
};

struct Plot {
  std::string title;
  std::string subtitle;
  PlotAxis x, y;
  std::vector<PlotSeries> series;
  struct Mark {
    PlotPoint at;
    std::string text;
    bool ring = true;
  };
  /// Points with a text beside them. Earlier ones get the nearer places; a text that finds no free
  /// place is left out.
  std::vector<Mark> marks;
  struct Limit {
    double at = 0;
    std::string text;
  };
  std::optional<Limit> x_limit, y_limit;  // a dashed line across the chart, at this value
};

/// The chart as one SVG document. Points that are not finite, or have no logarithm where one is
/// needed, are left out.
[[nodiscard]] std::string svg_of(const Plot& plot);
/// Several charts in one document, one below the other.
[[nodiscard]] std::string svg_of(const std::vector<Plot>& plots);

/// Round values between `low` and `high` (inclusive) for an axis, 2 to 11 of them for low < high;
/// logarithmic: powers of ten and, over less than three decades, their 2- and 5-fold.
[[nodiscard]] std::vector<PlotTick> ticks_between(double low, double high, bool logarithmic);

}  // namespace sluice::tools
