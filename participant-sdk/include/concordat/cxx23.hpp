#pragma once

// Includes the parts of C++23 that the SDK's signatures use. Without them, the first error says
// what is missing.

#include <version>

#if __cplusplus <= 202002L
#    error "Concordat needs -std=c++23. For an older project, see docs/operating/systems.md."
#elif !defined(__cpp_lib_expected) || !defined(__cpp_lib_move_only_function)
#    error "Concordat needs g++ 12 or clang 19, or a newer version, with libstdc++ 12 or newer."
#endif

#include <expected>
#include <functional>
