#pragma once

// Includes the parts of C++23 that the SDK's signatures use. Without them, the first error says
// what is missing.

#include <version>

#if __cplusplus <= 202002L
#    error "Concordat needs -std=c++23. For an older project, see docs/operating/systems.md."
#elif !defined(_GLIBCXX_RELEASE) || _GLIBCXX_RELEASE < 16
#    error "Concordat needs g++ 16, or clang 19 or newer with its libstdc++ (--gcc-install-dir)."
#endif

#include <expected>
#include <functional>
