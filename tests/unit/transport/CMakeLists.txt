concordat_add_test(
    concordat_transport_test
    LABEL unit
    SOURCES
        certificate_term_test.cpp
        client_dialling_test.cpp
        client_pool_test.cpp
        client_test.cpp
        dialler_test.cpp
        framing_filter_test.cpp
        head_check_test.cpp
        io_threads_test.cpp
        message_parser_test.cpp
        other_site_test.cpp
        retry_after_test.cpp
        scripted_names.cpp
        secrets_test.cpp
        server_lifecycle_test.cpp
        server_test.cpp
        socket_probe_test.cpp
        support.cpp
        tls_files_test.cpp
        tls_test.cpp
        uri_test.cpp
    PRIVATE concordat::transport concordat_certificates concordat_dep::boost concordat_dep::openssl)
