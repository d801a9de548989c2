#pragma once

// Internal: programs need not include this header, or use its macros.
//
// Names the component that is missing in a target's link, where one of its functions is called: the
// linker would only say that a symbol is undefined.
//
// The targets of the CMake package define CONCORDAT_LINKED and a macro for each component that is
// linked. Without them, as in a build with other tools, nothing is checked. It stays a warning,
// also with -Werror: the library may come from another target of the same program.

#ifdef CONCORDAT_LINKED
#    define CONCORDAT_NOT_LINKED(component)                                                        \
        _Pragma("GCC diagnostic warning \"-Wattribute-warning\"")                                  \
            [[gnu::warning("the target does not link its component: concordat::" component)]]
#else
#    define CONCORDAT_NOT_LINKED(component)
#endif

#ifdef CONCORDAT_LINKED_PARTICIPANT
#    define CONCORDAT_OF_PARTICIPANT
#else
#    define CONCORDAT_OF_PARTICIPANT CONCORDAT_NOT_LINKED("participant")
#endif

#ifdef CONCORDAT_LINKED_POSTGRES
#    define CONCORDAT_OF_POSTGRES
#else
#    define CONCORDAT_OF_POSTGRES CONCORDAT_NOT_LINKED("postgres")
#endif

#ifdef CONCORDAT_LINKED_CLIENT
#    define CONCORDAT_OF_CLIENT
#else
#    define CONCORDAT_OF_CLIENT CONCORDAT_NOT_LINKED("client")
#endif

#ifdef CONCORDAT_LINKED_OUTBOX
#    define CONCORDAT_OF_OUTBOX
#else
#    define CONCORDAT_OF_OUTBOX CONCORDAT_NOT_LINKED("outbox")
#endif

#ifdef CONCORDAT_LINKED_INBOX
#    define CONCORDAT_OF_INBOX
#else
#    define CONCORDAT_OF_INBOX CONCORDAT_NOT_LINKED("inbox")
#endif

#ifdef CONCORDAT_LINKED_OPENTELEMETRY
#    define CONCORDAT_OF_OPENTELEMETRY
#else
#    define CONCORDAT_OF_OPENTELEMETRY CONCORDAT_NOT_LINKED("opentelemetry")
#endif

#ifdef CONCORDAT_LINKED_SERVICE
#    define CONCORDAT_OF_SERVICE
#else
#    define CONCORDAT_OF_SERVICE CONCORDAT_NOT_LINKED("service")
#endif
