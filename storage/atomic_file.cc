#include "storage/atomic_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <charconv>
#include <csignal>
#include <span>

namespace topod::storage {

namespace {
constexpr size_t kSmallFileBytes = 4'096;
// One large fsync would hold up those of the WAL on the same disk.
constexpr size_t kUnsyncedBytesMax = size_t{2} * 1024 * 1024;
// A draft's name begins with so much of the file's name, which leaves room for its suffix.
constexpr size_t kDraftStemBytesMax = 200;

// Removes the drafts PREFIX + PID + kDraftSuffix of processes that were killed.
void remove_abandoned_drafts(FileSystem& files, const std::string& prefix) {
  const std::string stem = prefix.substr(prefix.rfind('/') + 1);
  for (const std::string& name :
       files.list(parent_of(prefix)).value_or(std::vector<std::string>())) {
    if (!name.starts_with(stem)) continue;
    pid_t pid = 0;
    const char* rest = std::from_chars(&name[stem.size()], &name[name.size()], pid).ptr;
    if (rest == kDraftSuffix && pid > 0 && ::kill(pid, 0) != 0 && errno == ESRCH) {
      static_cast<void>(files.remove(prefix + name.substr(stem.size())));
    }
  }
}

// Only root can keep another user as the owner. If the group cannot be kept either, its permissions
// do not pass to another group. Some file systems have neither owners nor modes.
void inherit_owner(File& file, const struct stat& old) {
  const mode_t mode = old.st_mode & 0777;
  if (file.set_owner({old.st_uid, old.st_gid, mode})) return;
  if (file.set_owner({.group = old.st_gid, .mode = mode})) return;
  static_cast<void>(file.set_owner({.mode = mode & (0707 | (mode & 07) << 3)}));
}
}  // namespace

Result<std::string> read_small_file(FileSystem& files, const std::string& path) {
  const auto file = TRY(files.open(path, {}));
  std::string text(kSmallFileBytes, '\0');
  const auto bytes = TRY(file->read(0, std::as_writable_bytes(std::span(text))));
  text.resize(bytes);
  return text;
}

AtomicFile::~AtomicFile() {
  file_.reset();
  if (!draft_.empty()) static_cast<void>(files_.remove(draft_));
}

Result<> AtomicFile::create_draft(mode_t mode) {
  const bool is_data = options_.use == FileUse::kData;
  const std::string prefix = path_.substr(0, path_.rfind('/') + 1 + kDraftStemBytesMax) + ".topod-";
  // An export writes many files into one directory, and must not list it for each.
  if (options_.use == FileUse::kUser) remove_abandoned_drafts(files_, prefix);
  for (int64_t number = ::getpid();; ++number) {
    const std::string name =
        (is_data ? path_ : prefix + std::to_string(number)) + std::string(kDraftSuffix);
    const bool exists = TRY(files_.exists(name));
    if (exists && !is_data) continue;
    if (exists) TRY(files_.remove(name));
    file_ = TRY(files_.open(name, {.write = true, .create = true, .mode = mode}));
    draft_ = name;
    return {};
  }
}

Result<> AtomicFile::open() {
  if (file_ || in_place_.is_open()) return {};
  if (options_.owner) {
    TRY(create_draft(0600));
    return file_->set_owner(*options_.owner);
  }
  if (options_.use != FileUse::kOutput) return create_draft(OpenFlags().mode);
  struct stat old{};
  if (::lstat(path_.c_str(), &old) != 0) return create_draft(0666);
  if (S_ISREG(old.st_mode)) return create_draft(0600).map([&] { inherit_owner(*file_, old); });
  in_place_.open(path_, std::ios::binary);
  return in_place_ ? Result<>() : io_failure("open", path_);
}

Result<> AtomicFile::append(std::string_view bytes) {
  TRY(open());
  if (!file_) return in_place_ << bytes ? Result<>() : io_failure("write", path_);
  if (!bytes.empty()) TRY(file_->write(written_bytes_, std::as_bytes(std::span(bytes))));
  written_bytes_ += bytes.size();
  if (written_bytes_ - synced_bytes_ < kUnsyncedBytesMax) return {};
  synced_bytes_ = written_bytes_;
  return file_->sync();
}

Result<> AtomicFile::commit() {
  TRY(open());
  if (!file_) {
    in_place_.close();
    return in_place_ ? Result<>() : io_failure("write", path_);
  }
  TRY(file_->sync());
  file_.reset();
  TRY(files_.rename(draft_, path_));
  draft_.clear();
  auto synced = files_.sync_dir(parent_of(path_));
  if (synced || options_.use == FileUse::kData) return synced;
  // A user's directory may be write-only, or on a file system that cannot sync directories.
  return synced.error().code == EACCES || synced.error().code == EINVAL ? Result<>() : synced;
}

Result<> write_whole_file(FileSystem& files, const std::string& path, const Producer& produce,
                          WriteOptions options) {
  AtomicFile file(files, path, options);
  std::string bytes;
  for (bool has_more = true; has_more;) {
    has_more = TRY(produce(bytes));
    TRY(file.append(bytes));
  }
  return file.commit();
}

Result<> write_whole_file(FileSystem& files, const std::string& path, std::string_view bytes,
                          WriteOptions options) {
  AtomicFile file(files, path, options);
  TRY(file.append(bytes));
  return file.commit();
}

Result<> replace_small_file(FileSystem& files, const std::string& folder, std::string_view name,
                            std::string_view text) {
  return write_whole_file(files, folder + "/" + std::string(name), text);
}

}  // namespace topod::storage
