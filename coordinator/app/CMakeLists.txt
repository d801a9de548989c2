# concordatd: configuration, wiring, life cycle and metrics of one coordinator node.

concordat_add_library(
    concordat_app
    SOURCES allocator.cpp cluster_view.cpp configuration.cpp core_loop.cpp credential_watch.cpp cut_saver.cpp
            event_stream.cpp log_swap.cpp memory_share.cpp metrics.cpp node.cpp
            pod_advice.cpp pod_watch.cpp replicated_coordinator.cpp restore.cpp restore_source.cpp settings.cpp
            tls_settings.cpp work_watch.cpp
    SMALL "^(configuration|credential_watch|cut_saver|log_swap|node|pod_|restore|settings|tls_settings)"
    PUBLIC concordat_core concordat_log concordat_api concordat_kubernetes concordat_transport concordat_daemon
    PRIVATE concordat_wire concordat_dep::fmt concordat_dep::json concordat_dep::prometheus)
target_compile_definitions(concordat_app PUBLIC CONCORDAT_VERSION="${PROJECT_VERSION}")

concordat_add_executable(
    concordatd
    OUTPUT concordatd
    SOURCES main.cpp
    SMALL "."
    PRIVATE concordat_app concordat_dep::fmt concordat_command_line
    INSTALL daemon)
if(CONCORDAT_SANITIZER STREQUAL "none")
    target_link_libraries(concordatd PRIVATE concordat_dep::jemalloc)
endif()
