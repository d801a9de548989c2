#pragma once

// The consumer of <concordat/inbox.hpp> on MySQL and MariaDB. It needs no library of PostgreSQL.
//
// It needs migration 000025, and installs the schema if MysqlOptions::make_tables is set. It has
// one connection, and a second one while it expires old ids. Its user needs DELETE on the inbox's
// tables.

#include <concordat/inbox.hpp>
#include <concordat/mysql.hpp>

#ifdef CONCORDAT_LINKED_MYSQL_INBOX
#    define CONCORDAT_OF_MYSQL_INBOX
#else
#    define CONCORDAT_OF_MYSQL_INBOX CONCORDAT_NOT_LINKED("mysql_inbox")
#endif

namespace concordat::inbox {

/// After a failed statement the record has failed, even if the handler catches the exception.
using MysqlHandler =
    std::function<std::expected<void, HandlerError>(MysqlTransaction&, const Record&)>;

/// Like Consumer::create(). `database` replaces `conninfo` and `password_file` of the options.
CONCORDAT_OF_MYSQL_INBOX [[nodiscard]] std::expected<std::unique_ptr<Consumer>, Error>
create_on_mysql(Options options, MysqlOptions database, MysqlHandler handler);

} // namespace concordat::inbox
