#include "tools/listeners/common/metrics_text.h"

namespace sluice::listeners {

void MetricsText::family(std::string_view name, std::string_view type, std::string_view help) {
  name_.assign(prefix_).append(name);
  text_.append("# HELP ").append(name_).append(" ").append(help).append("\n");
  text_.append("# TYPE ").append(name_).append(" ").append(type).append("\n");
}

void MetricsText::sample(std::string_view suffix, std::string_view value) {
  text_.append(name_).append(suffix).append(" ").append(value).append("\n");
}

}  // namespace sluice::listeners
