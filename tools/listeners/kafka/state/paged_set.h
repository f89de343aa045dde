// A sorted set for millions of entries that grow old. A copy takes constant time, because copies
// share their pages until one of them changes a page. So a snapshot delays no command, and any
// thread may read its own copy.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <ranges>
#include <span>
#include <utility>
#include <vector>

namespace sluice::kafka {

/// `Rules` has the types Entry and Key, the functions key_of() and stamp_of(), and kPageEntriesMax.
/// A stamp is a time or an offset: the entries with the lowest ones go first.
///
/// Invariants: no page is empty, and the keys ascend through all pages.
template <class Rules>
class PagedSet {
 public:
  using Entry = Rules::Entry;
  using Key = Rules::Key;

  PagedSet() = default;
  PagedSet(const PagedSet& other) : index_(other.index_) {
    if (index_ != nullptr) index_->is_shared = true;
  }
  PagedSet& operator=(const PagedSet& other) {
    if (this != &other) *this = PagedSet(other);
    return *this;
  }
  PagedSet(PagedSet&&) noexcept = default;
  PagedSet& operator=(PagedSet&&) noexcept = default;
  ~PagedSet() = default;

  [[nodiscard]] std::size_t size() const { return index_ != nullptr ? index_->size : 0; }
  [[nodiscard]] bool empty() const { return size() == 0; }

  /// Returns a view of all entries, in ascending order. Any change ends it, and each pointer to an
  /// entry.
  [[nodiscard]] auto entries() const {
    const auto entries_of = [](const Page& page) { return std::span<const Entry>(*page.entries); };
    return pages() | std::views::transform(entries_of) | std::views::join;
  }

  /// Returns the first entry whose key is not below `key`, or nullptr.
  [[nodiscard]] const Entry* lower_bound(const Key& key) const {
    const std::span<const Page> all = pages();
    const auto page = std::ranges::lower_bound(all, key, {}, last_key);
    if (page == all.end()) return nullptr;
    return &*std::ranges::lower_bound(*page->entries, key, {}, Rules::key_of);
  }

  [[nodiscard]] bool has_below(std::int64_t stamp) const {
    return std::ranges::any_of(pages(), [&](const Page& page) { return page.stamp_min < stamp; });
  }

  void insert(Entry entry) {
    Index& index = own_index();
    std::vector<Page>& all = index.pages;
    ++index.size;
    const std::int64_t stamp = Rules::stamp_of(entry);
    // Ascending entries, as those of a snapshot, need no search and leave full pages.
    const bool is_last = all.empty() || last_key(all.back()) < Rules::key_of(entry);
    if (is_last && (all.empty() || all.back().entries->size() >= Rules::kPageEntriesMax))
      return all.push_back(page_of({std::move(entry)}));
    const auto page = is_last ? std::prev(all.end())
                              : std::ranges::lower_bound(all, Rules::key_of(entry), {}, last_key);
    std::vector<Entry>& list = own_entries(*page);
    const auto place =
        is_last ? list.end()
                : std::ranges::lower_bound(list, Rules::key_of(entry), {}, Rules::key_of);
    list.insert(place, std::move(entry));
    page->stamp_min = std::min(page->stamp_min, stamp);
    if (list.size() <= Rules::kPageEntriesMax) return;
    const auto middle = std::make_move_iterator(list.begin() + std::ssize(list) / 2);
    Page upper = page_of(std::vector<Entry>(middle, std::make_move_iterator(list.end())));
    *page = page_of(std::vector<Entry>(std::make_move_iterator(list.begin()), middle));
    all.insert(std::next(page), std::move(upper));
  }

  /// Calls `edit` with the entry that has this key. Preconditions: there is one, and it keeps its
  /// key.
  template <class Edit>
  void change(const Key& key, Edit edit) {
    Page& page = *std::ranges::lower_bound(own_index().pages, key, {}, last_key);
    std::vector<Entry>& list = own_entries(page);
    edit(*std::ranges::lower_bound(list, key, {}, Rules::key_of));
    page.stamp_min = least_stamp(list);
  }

  /// Erases each entry below `stamp` for which `goes` returns true. It reads only the pages that
  /// have such stamps.
  template <class Goes>
  void erase_below(std::int64_t stamp, Goes goes) {
    if (!has_below(stamp)) return;
    Index& index = own_index();
    for (Page& page : std::exchange(index.pages, {})) {
      if (page.stamp_min >= stamp) {
        append(index.pages, std::move(page));
        continue;
      }
      std::vector<Entry>& list = own_entries(page);
      index.size -= std::erase_if(
          list, [&](const Entry& entry) { return Rules::stamp_of(entry) < stamp && goes(entry); });
      list.shrink_to_fit();
      if (!list.empty()) append(index.pages, page_of(std::move(list)));
    }
  }

 private:
  struct Page {
    std::shared_ptr<std::vector<Entry>> entries;
    std::int64_t stamp_min = 0;
    bool is_shared = false;  // with another index
  };
  struct Index {
    std::vector<Page> pages;
    std::size_t size = 0;
    std::atomic<bool> is_shared = false;  // it never changes again
  };

  static Key last_key(const Page& page) { return Rules::key_of(page.entries->back()); }
  static std::int64_t least_stamp(const std::vector<Entry>& list) {
    return std::ranges::min(list | std::views::transform(Rules::stamp_of));
  }
  static Page page_of(std::vector<Entry> list) {
    const std::int64_t stamp_min = least_stamp(list);
    return {std::make_shared<std::vector<Entry>>(std::move(list)), stamp_min};
  }

  /// Joins small neighbours, so the number of pages falls with the number of entries.
  static void append(std::vector<Page>& all, Page page) {
    const std::vector<Entry>& more = *page.entries;
    if (all.empty() || all.back().entries->size() + more.size() > Rules::kPageEntriesMax / 2)
      return all.push_back(std::move(page));
    std::vector<Entry>& list = own_entries(all.back());
    list.insert(list.end(), more.begin(), more.end());
    all.back().stamp_min = std::min(all.back().stamp_min, page.stamp_min);
  }

  static std::vector<Entry>& own_entries(Page& page) {
    if (std::exchange(page.is_shared, false)) {
      auto copy = std::make_shared<std::vector<Entry>>();
      copy->reserve(page.entries->size() + 1);  // an insertion would double the capacity
      copy->assign(page.entries->begin(), page.entries->end());
      page.entries = std::move(copy);
    }
    return *page.entries;
  }

  [[nodiscard]] std::span<const Page> pages() const {
    return index_ != nullptr ? std::span<const Page>(index_->pages) : std::span<const Page>();
  }

  Index& own_index() {
    if (index_ != nullptr && !index_->is_shared) return *index_;
    auto own = std::make_shared<Index>();
    own->size = size();
    if (index_ != nullptr) own->pages = index_->pages;
    for (Page& page : own->pages) page.is_shared = true;
    index_ = std::move(own);
    return *index_;
  }

  std::shared_ptr<Index> index_;  // null while nothing was inserted
};

}  // namespace sluice::kafka
