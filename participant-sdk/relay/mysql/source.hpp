// OutboxSource on MySQL and MariaDB: each connection has a thread (worker.hpp).
#pragma once

#include "participant-sdk/relay/engine/outbox_source.hpp"
#include "participant-sdk/relay/mysql/connection.hpp"

#include <functional>
#include <memory>
#include <string>

namespace concordat::relay {

[[nodiscard]] std::unique_ptr<OutboxSource>
make_mysql_source(const Options& options, std::string instance, const LeaseServer& lease_server,
                  RowTable& rows, Telemetry& telemetry, const std::function<void()>& wake);

} // namespace concordat::relay
