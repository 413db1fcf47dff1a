// Bytes that change on a disk by themselves.
#pragma once

#include <filesystem>
#include <fstream>
#include <ios>
#include <string>

#include "proto/base/check.h"

namespace topod::storage {

// Changes this text wherever the file holds it: a tree has old copies of its rows, too.
inline void rot(const std::string& path, const std::string& text) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  std::string bytes(std::filesystem::file_size(path), '\0');
  CHECK(file.read(bytes.data(), static_cast<std::streamsize>(bytes.size())));
  size_t at = bytes.find(text);
  CHECK(at != std::string::npos);
  for (; at != std::string::npos; at = bytes.find(text, at + 1)) {
    file.clear();
    file.seekp(static_cast<std::streamoff>(at));
    file.put('!');
  }
  CHECK(file.flush());
}

}  // namespace topod::storage
