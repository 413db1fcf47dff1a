#include "tools/ctl/cli/interruption.h"

namespace topod::ctl {

std::shared_ptr<Interruption> Interruption::observe(client::Client& client) {
  auto shared = std::make_shared<Interruption>();
  client.post([shared](client::Connection& connection) {
    connection.observe({[](const client::WatchNews&) {},
                        [shared, &connection](client::SessionState state) {
                          shared->take(state, connection.session().last_zxid());
                        }});
  });
  return shared;
}

std::optional<Zxid> Interruption::over() const {
  const std::scoped_lock guard(mutex_);
  return is_connected_ ? since_ : std::nullopt;
}

void Interruption::forget() {
  const std::scoped_lock guard(mutex_);
  if (is_connected_) since_.reset();
}

void Interruption::take(client::SessionState state, Zxid seen) {
  const std::scoped_lock guard(mutex_);
  is_connected_ = state == client::SessionState::kConnected;
  if (!is_connected_ && !since_) since_ = seen;
}

}  // namespace topod::ctl
