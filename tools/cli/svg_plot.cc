#include "tools/cli/svg_plot.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <limits>
#include <string_view>

#include "tools/cli/plot_labels.h"
#include "wire/printable.h"

namespace sluice::tools {
namespace {

// All in pixels of the drawing.
constexpr double kWidth = 860, kHeight = 520, kPanelHeight = 340;
constexpr double kLeft = 84, kRight = 24, kTop = 64, kBottom = 64;
constexpr double kLegendStep = 18;
constexpr double kLetterWidth = 7, kBoldLetterWidth = 8;  // above the mean of common fonts

// Told apart with all common kinds of colour blindness (Okabe and Ito, 2008).
constexpr const char* kColours[] = {"#0072b2", "#d55e00", "#009e73", "#cc79a7",
                                    "#e69f00", "#56b4e9", "#000000"};

/// Leaves out the bytes that XML forbids: control characters, and all that is not UTF-8.
std::string escaped(std::string_view text) {
  std::string safe;
  while (!text.empty()) {
    const char c = text.front();
    const std::string_view character = text.substr(0, printable_character_bytes(text));
    text.remove_prefix(std::max<std::size_t>(character.size(), 1));
    if (c == '<') {
      safe += "&lt;";
    } else if (c == '>') {
      safe += "&gt;";
    } else if (c == '&') {
      safe += "&amp;";
    } else if (c == '"') {
      safe += "&quot;";
    } else if (character != "\uFFFE" && character != "\uFFFF") {
      safe += character;
    }
  }
  return safe;
}

/// Maps values of one axis to places on the drawing.
class Scale {
 public:
  Scale(const PlotAxis& axis, double from, double to)
      : logarithmic_(axis.logarithmic), from_(from), to_(to) {
    if (axis.from_zero) include(0);
  }

  void include(double value) {
    if (!fits(value)) return;
    low_ = std::min(low_, value);
    high_ = std::max(high_, value);
  }
  /// A little room around what was included; one value alone becomes a range.
  void close() {
    if (low_ > high_) {
      low_ = logarithmic_ ? 1 : 0;
      high_ = logarithmic_ ? 10 : 1;
    }
    if (logarithmic_) {
      const double room = high_ >= low_ * 1.5 ? std::pow(high_ / low_, 0.06) : 2;
      low_ /= room;
      high_ *= room;
    } else {
      if (low_ == high_) high_ = low_ + std::max(1.0, std::abs(low_));
      if (low_ > 0 && low_ < 0.4 * high_) low_ = 0;
      high_ += (high_ - low_) * 0.04;
    }
  }
  [[nodiscard]] bool fits(double value) const {
    return std::isfinite(value) && (!logarithmic_ || value > 0);
  }
  [[nodiscard]] double at(double value) const {
    const double share = logarithmic_ ? std::log(value / low_) / std::log(high_ / low_)
                                      : (value - low_) / (high_ - low_);
    return from_ + share * (to_ - from_);
  }
  [[nodiscard]] bool inside(double value) const {
    return fits(value) && value >= low_ && value <= high_;
  }
  [[nodiscard]] double low() const { return low_; }
  [[nodiscard]] double high() const { return high_; }

 private:
  bool logarithmic_;
  double from_, to_;
  double low_ = std::numeric_limits<double>::infinity();
  double high_ = -std::numeric_limits<double>::infinity();
};

class Drawing {
 public:
  /// `chart_height` is without the legend.
  Drawing(const Plot& plot, double chart_height)
      : plot_(plot),
        height_(chart_height),
        x_(plot.x, kLeft, kWidth - kRight),
        y_(plot.y, height_ - kBottom, kTop) {
    for (const PlotSeries& series : plot.series) {
      for (const PlotPoint& point : series.points) include(point);
      for (const PlotRange& range : series.ranges) {
        include({range.x, range.low});
        include({range.x, range.high});
      }
    }
    for (const Plot::Mark& mark : plot.marks) include(mark.at);
    for (const PlotTick& tick : plot.x.ticks) x_.include(tick.at);
    for (const PlotTick& tick : plot.y.ticks) y_.include(tick.at);
    if (plot.x_limit) x_.include(plot.x_limit->at);
    if (plot.y_limit) y_.include(plot.y_limit->at);
    x_.close();
    y_.close();
  }

  [[nodiscard]] double height() const {
    return height_ + kLegendStep * static_cast<double>(plot_.series.size());
  }

  std::string elements() {
    text(kLeft, 26, "start", plot_.title, "font-size=\"16\" font-weight=\"bold\"");
    text(kLeft, 46, "start", plot_.subtitle, "fill=\"#555555\"");
    axes();
    for (std::size_t i = 0; i < plot_.series.size(); ++i) series(plot_.series[i], i);
    limits();
    for (const Plot::Mark& one : plot_.marks) mark(one);
    return std::move(out_);
  }

 private:
  void include(const PlotPoint& point) {
    if (!x_.fits(point.x) || !y_.fits(point.y)) return;
    x_.include(point.x);
    y_.include(point.y);
  }
  void text(double x, double y, const char* anchor, const std::string& what,
            const std::string& more = "") {
    if (what.empty()) return;
    out_ += fmt::format("<text x=\"{:.1f}\" y=\"{:.1f}\" text-anchor=\"{}\" {}>{}</text>\n", x, y,
                        anchor, more, escaped(what));
  }
  void line(double x1, double y1, double x2, double y2, const char* colour) {
    out_ += fmt::format(
        "<line x1=\"{:.1f}\" y1=\"{:.1f}\" x2=\"{:.1f}\" y2=\"{:.1f}\" stroke=\"{}\"/>\n", x1, y1,
        x2, y2, colour);
  }

  void axes() {
    const double right = kWidth - kRight, bottom = height_ - kBottom;
    const auto ticks_of = [](const PlotAxis& axis, const Scale& scale) {
      if (!axis.ticks.empty()) return axis.ticks;
      const std::vector<PlotTick> ticks =
          ticks_between(scale.low(), scale.high(), axis.logarithmic);
      // A narrow range has few of the round values of a logarithmic axis.
      return ticks.size() >= 2 ? ticks : ticks_between(scale.low(), scale.high(), false);
    };
    for (const PlotTick& tick : ticks_of(plot_.x, x_)) {
      if (!x_.inside(tick.at) || tick.label.empty()) continue;
      line(x_.at(tick.at), kTop, x_.at(tick.at), bottom, "#e4e4e4");
      text(x_.at(tick.at), bottom + 18, "middle", tick.label);
    }
    for (const PlotTick& tick : ticks_of(plot_.y, y_)) {
      if (!y_.inside(tick.at)) continue;
      line(kLeft, y_.at(tick.at), right, y_.at(tick.at), "#e4e4e4");
      text(kLeft - 8, y_.at(tick.at) + 4, "end", tick.label);
    }
    line(kLeft, bottom, right, bottom, "#333333");
    line(kLeft, kTop, kLeft, bottom, "#333333");
    text((kLeft + right) / 2, height_ - 18, "middle", plot_.x.label);
    text(0, 0, "middle", plot_.y.label,
         fmt::format("transform=\"translate(20 {:.1f}) rotate(-90)\"", (kTop + bottom) / 2));
  }

  void series(const PlotSeries& one, std::size_t position) {
    const char* colour = kColours[position % std::size(kColours)];
    std::string path;
    std::optional<PlotPoint> previous;
    for (const PlotPoint& point : one.points) {
      if (!x_.fits(point.x) || !y_.fits(point.y)) continue;
      const double x = x_.at(point.x), y = y_.at(point.y);
      path += fmt::format("{:.1f},{:.1f} ", x, y);
      labels_.keep_free({x - 4, y - 4, x + 4, y + 4});
      if (one.line && previous) keep_line_free(*previous, {x, y});
      previous = {x, y};
      if (one.markers)
        out_ += fmt::format("<circle cx=\"{:.1f}\" cy=\"{:.1f}\" r=\"3\" fill=\"{}\"/>\n", x, y,
                            colour);
    }
    if (one.line && !path.empty())
      out_ += fmt::format(
          "<polyline points=\"{}\" fill=\"none\" stroke=\"{}\" stroke-width=\"1.8\"/>\n", path,
          colour);
    for (const PlotRange& range : one.ranges) {
      if (x_.fits(range.x) && y_.fits(range.low) && y_.fits(range.high))
        line(x_.at(range.x), y_.at(range.low), x_.at(range.x), y_.at(range.high), colour);
    }
    if (one.name.empty()) return;
    const double y = height_ + 4 + kLegendStep * static_cast<double>(position);
    out_ += fmt::format("<rect x=\"{:.1f}\" y=\"{:.1f}\" width=\"14\" height=\"4\" fill=\"{}\"/>\n",
                        kLeft + 12, y - 6, colour);
    text(kLeft + 32, y, "start", one.name);
  }

  void keep_line_free(const PlotPoint& from, const PlotPoint& to) {
    const int steps = static_cast<int>(std::hypot(to.x - from.x, to.y - from.y) / 4);
    for (int step = 1; step < steps; ++step) {
      const double share = static_cast<double>(step) / steps;
      const double x = std::lerp(from.x, to.x, share), y = std::lerp(from.y, to.y, share);
      labels_.keep_free({x, y, x, y});
    }
  }

  void limits() {
    const double right = kWidth - kRight, bottom = height_ - kBottom;
    if (plot_.x_limit && x_.fits(plot_.x_limit->at)) {
      const double x = x_.at(plot_.x_limit->at);
      dashed_line({x, kTop, x, bottom});
      label(x, kTop + PlotLabels::kLineHeight, plot_.x_limit->text, "#000000", /*bold=*/true);
    }
    if (plot_.y_limit && y_.fits(plot_.y_limit->at)) {
      const double y = y_.at(plot_.y_limit->at);
      dashed_line({kLeft, y, right, y});
      label(kLeft, y, plot_.y_limit->text, "#000000", /*bold=*/true);
    }
  }
  void dashed_line(const PlotBox& ends) {
    out_ += fmt::format(
        "<path d=\"M{:.1f} {:.1f}L{:.1f} {:.1f}\" stroke=\"#000000\" stroke-dasharray=\"6 4\"/>\n",
        ends.left, ends.top, ends.right, ends.bottom);
    labels_.keep_free(ends);
  }

  void mark(const Plot::Mark& one) {
    if (!x_.fits(one.at.x) || !y_.fits(one.at.y)) return;
    const double x = x_.at(one.at.x), y = y_.at(one.at.y);
    if (one.ring) {
      out_ += fmt::format(
          "<circle cx=\"{:.1f}\" cy=\"{:.1f}\" r=\"8\" fill=\"none\" stroke=\"#d00000\" "
          "stroke-width=\"2\"/>\n",
          x, y);
      labels_.keep_free({x - 9, y - 9, x + 9, y + 9});
    }
    label(x, y, one.text, one.ring ? "#d00000" : "#333333", /*bold=*/one.ring);
  }

  /// Writes `what` at a free place near (x, y), with a thin line to that point.
  void label(double x, double y, const std::string& what, const char* colour, bool bold) {
    const double width =
        static_cast<double>(what.size()) * (bold ? kBoldLetterWidth : kLetterWidth);
    const std::optional<PlotBox> box = labels_.place(x, y, width);
    if (!box) return;
    const bool is_right = box->left > x;
    const double edge = is_right ? box->left : box->right, middle = (box->top + box->bottom) / 2;
    line(x, y, edge + (is_right ? -2 : 2), middle, "#999999");
    text(edge, middle + 4, is_right ? "start" : "end", what,
         fmt::format("fill=\"{}\" font-weight=\"{}\"", colour, bold ? "bold" : "normal"));
  }

  const Plot& plot_;
  const double height_;
  Scale x_, y_;
  PlotLabels labels_{{kLeft, kTop, kWidth - kRight, height_ - kBottom}};
  std::string out_;
};

std::string svg_document(double height, const std::string& elements) {
  return fmt::format(
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
      "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0:.0f}\" height=\"{1:.0f}\" "
      "viewBox=\"0 0 {0:.0f} {1:.0f}\" font-family=\"sans-serif\" font-size=\"12\">\n"
      "<rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n{2}</svg>\n",
      kWidth, height, elements);
}

/// 12000 -> "12k", so that labels stay short.
std::string number_text(double value) {
  const double size = std::abs(value);
  if (size >= 1e9) return fmt::format("{:g}G", value / 1e9);
  if (size >= 1e6) return fmt::format("{:g}M", value / 1e6);
  if (size >= 1e4) return fmt::format("{:g}k", value / 1e3);
  return fmt::format("{:g}", value);
}

}  // namespace

std::vector<PlotTick> ticks_between(double low, double high, bool logarithmic) {
  std::vector<PlotTick> ticks;
  const auto add = [&](double value) {
    if (value >= low * (1 - 1e-9) && value <= high * (1 + 1e-9))
      ticks.push_back({value, number_text(value)});
  };
  if (logarithmic) {
    const int from = static_cast<int>(std::floor(std::log10(low)));
    const int to = static_cast<int>(std::ceil(std::log10(high)));
    const int step = std::max(1, (to - from) / 8);
    const bool fine = high / low < 1000;
    for (int power = from; power <= to; power += step)
      for (const double factor : {1.0, 2.0, 5.0})
        if (factor == 1.0 || fine) add(factor * std::pow(10.0, power));
    return ticks;
  }
  const double rough = (high - low) / 6;
  const double power = std::pow(10.0, std::floor(std::log10(rough)));
  double step = 10 * power;
  for (const double factor : {1.0, 2.0, 5.0})
    if (factor * power >= rough) {
      step = factor * power;
      break;
    }
  for (double at = std::ceil(low / step) * step; at <= high + step * 1e-6; at += step)
    ticks.push_back({at, number_text(std::abs(at) < step * 1e-6 ? 0 : at)});
  return ticks;
}

std::string svg_of(const Plot& plot) {
  Drawing drawing(plot, kHeight);
  return svg_document(drawing.height(), drawing.elements());
}

std::string svg_of(const std::vector<Plot>& plots) {
  std::string elements;
  double top = 0;
  for (const Plot& plot : plots) {
    Drawing drawing(plot, kPanelHeight);
    elements +=
        fmt::format("<g transform=\"translate(0 {:.0f})\">\n{}</g>\n", top, drawing.elements());
    top += drawing.height();
  }
  return svg_document(top, elements);
}

}  // namespace sluice::tools
