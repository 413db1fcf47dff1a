#include "tools/ctl/archive/temporary_files.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace topod::ctl {

std::string temporary_directory() {
  const char* named = std::getenv("TMPDIR");
  return named == nullptr || *named == '\0' ? "/tmp" : named;
}

std::FILE* unnamed_file_in(const std::string& directory) {
  std::string name = directory + "/.topoctl-XXXXXX";
  const int descriptor = ::mkstemp(name.data());
  if (descriptor < 0) return nullptr;
  ::unlink(name.c_str());
  return ::fdopen(descriptor, "w+");
}

class TemporaryFiles::Reader final : public storage::File {
 public:
  Reader(int descriptor, Extent extent) : descriptor_(descriptor), extent_(extent) {}

  topod::Result<size_t> read(uint64_t offset, std::span<std::byte> into) override {
    const size_t wanted = std::min(into.size(), extent_.size - std::min(offset, extent_.size));
    const auto from = static_cast<off_t>(extent_.offset + offset);
    if (::pread(descriptor_, into.data(), wanted, from) == static_cast<ssize_t>(wanted)) {
      return wanted;
    }
    return storage::io_failure("read", "a temporary file in " + temporary_directory());
  }
  topod::Result<uint64_t> size() override { return extent_.size; }
  topod::Result<> write(uint64_t /*offset*/, std::span<const std::byte> /*bytes*/) override {
    return read_only();
  }
  topod::Result<> sync() override { return read_only(); }
  topod::Result<> allocate(uint64_t /*size*/, bool /*is_written_next*/) override {
    return read_only();
  }

 private:
  const int descriptor_;
  const Extent extent_;
};

topod::Result<> TemporaryFiles::append(const std::string& path, std::string_view bytes) {
  Extent& extent = extents_.try_emplace(path, Extent{size_, 0}).first->second;
  if (extent.offset + extent.size != size_) return topod::failure(path + " was received twice");
  if (!file_) file_.reset(unnamed_file_in(temporary_directory()));
  if (!file_ || std::fwrite(bytes.data(), 1, bytes.size(), file_.get()) != bytes.size() ||
      std::fflush(file_.get()) != 0) {
    const std::string reason = std::strerror(errno);
    return topod::failure(
        Error::kNoSpace, "cannot use a temporary file in " + temporary_directory() + ": " + reason +
                             ". Make space there, or name another directory in TMPDIR");
  }
  extent.size += bytes.size();
  size_ += bytes.size();
  return {};
}

topod::Result<std::unique_ptr<storage::File>> TemporaryFiles::open(const std::string& path,
                                                                   storage::OpenFlags flags) {
  if (flags.write) return read_only();
  const auto found = extents_.find(path);
  if (found == extents_.end()) return storage::io_failure("open", path, ENOENT);
  return std::make_unique<Reader>(::fileno(file_.get()), found->second);
}

topod::Result<std::vector<std::string>> TemporaryFiles::list(const std::string& dir) {
  std::vector<std::string> names;
  for (const auto& [path, extent] : extents_) {
    if (path.starts_with(dir + "/")) names.push_back(path.substr(dir.size() + 1));
  }
  return names;
}

topod::Result<bool> TemporaryFiles::exists(const std::string& path) {
  const auto below = extents_.lower_bound(path + "/");
  return extents_.contains(path) ||
         (below != extents_.end() && below->first.starts_with(path + "/"));
}

tl::unexpected<Error> TemporaryFiles::read_only() {
  return topod::failure("a received file cannot be changed");
}

}  // namespace topod::ctl
