# The HTTP/1.1 library that the coordinator and the SDK share. Asio and Beast stay inside.
concordat_add_library(
    concordat_transport
    ALIAS concordat::transport
    SOURCES
        addresses.cpp
        channel.cpp
        client.cpp
        client_connection.cpp
        client_shard.cpp
        descriptors.cpp
        dialler.cpp
        framing_filter.cpp
        io_threads.cpp
        keep_alive.cpp
        mailbox.cpp
        message.cpp
        other_site.cpp
        resolver.cpp
        responder.cpp
        retry_after.cpp
        secrets.cpp
        serialiser.cpp
        server.cpp
        server_connection.cpp
        session_tickets.cpp
        sha256.cpp
        socket_probe.cpp
        timer.cpp
        tls.cpp
        tls_files.cpp
        tls_session.cpp
        uri.cpp
    PUBLIC concordat_dep::threads
    PRIVATE concordat_wire concordat_dep::boost concordat_dep::openssl
    INSTALL sdk)
