// Who may begin a tree, and who may serve one: a model of its own, without logs and epochs, which
// the other one looks at. It is small enough to see everything in a moment. One thread.
#pragma once

namespace topod::model {

// Prints the shortest history in which two trees are served, or an empty one is founded in the
// place of one with data, and returns which; null: there is none.
[[nodiscard]] const char* search_foundings();

}  // namespace topod::model
