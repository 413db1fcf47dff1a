// The names in a large directory, in ascending byte order. They are stored in blocks, encoded as
// getChildren sends them, so a listing is the blocks one after the other and a search reads no
// znode. A block that a reply still shares is copied before it is changed. Pure; one thread.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace topod::state {

class ChildIndex {
 public:
  using Block = std::shared_ptr<std::string>;
  // The key of a block is above all earlier names and not above any of its own. The first key is
  // empty, and only that block may be empty.
  using Blocks = std::map<std::string, Block, std::less<>>;

  // Only long names make a block larger than `block_bytes`.
  explicit ChildIndex(size_t block_bytes);

  void insert(std::string_view name);  // must be new
  void remove(std::string_view name);  // must be there

  // Appends the names from `from` on, up to the end of their block. Returns the `from` of the next
  // block, or an empty view after the last one. All views live until the next change.
  std::string_view names_from(std::string_view from, std::vector<std::string_view>& names) const;
  [[nodiscard]] const Blocks& blocks() const { return blocks_; }
  // Of all names with their lengths.
  [[nodiscard]] size_t encoded_bytes() const { return encoded_bytes_; }
  [[nodiscard]] size_t memory_bytes() const {
    return sizeof *this + highest_.capacity() + block_memory_bytes_;
  }

 private:
  [[nodiscard]] Blocks::iterator block_of(std::string_view name);
  Blocks::iterator add_block(Blocks::iterator before, std::string_view key, Block block);
  void erase_block(Blocks::iterator block);
  // Returns the block unshared, with room for so many more bytes and not much more.
  std::string& writable(Block& block, size_t more_bytes);
  void split(Blocks::iterator block);
  void merge_with_next(Blocks::iterator block);

  size_t block_bytes_;
  Blocks blocks_;
  std::string highest_;  // name that was ever inserted
  size_t encoded_bytes_ = 0;
  size_t block_memory_bytes_ = 0;
};

}  // namespace topod::state
