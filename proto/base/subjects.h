// Subjects of certificates as text. Ids of the scheme `x509` have them as Java writes them; people
// write them as openssl prints them, or from memory. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace topod {

// The ids that somebody may mean who has written this: its parts in the order in which they stand
// there, and in the other one, for Java and openssl begin at different ends; only /C=CH/CN=ops can
// be read in one way. Empty: it is no subject. Access control lists are read with it, on every
// member alike: what it returns may change with a new feature level only.
[[nodiscard]] std::vector<std::string> subjects_meant_by(std::string_view written);

// A value as it stands in an id: what has a meaning there, and spaces at its ends, are escaped.
void append_subject_value(std::string_view value, std::string& id);

}  // namespace topod
