# What every program that runs on its own needs: settings, log, signals, traces, the service manager.
concordat_add_library(
    concordat_daemon
    SOURCES control_groups.cpp
            event_log.cpp
            last_lines.cpp
            line_queue.cpp
            memory_limit.cpp
            processors.cpp
            service_manager.cpp
            setting_values.cpp
            settings.cpp
            settings_file.cpp
            settings_text.cpp
            signals.cpp
            trace_choice.cpp
            trace_export.cpp
    SMALL "."
    PUBLIC concordat_dep::threads
    PRIVATE concordat_opentelemetry concordat_tracing concordat_wire concordat_dep::otlp concordat_dep::fmt concordat_dep::spdlog concordat_dep::yaml)
