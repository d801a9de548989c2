# Doxygen's input filter. Each public header begins with a comment in `//`, which Doxygen would skip.
# This makes it the description of the file, and turns its indented lines into code.
/^#pragma once/ { print "/// @file"; in_introduction = 1; next }
in_introduction && /^$/ && !has_begun { print "///"; next }
in_introduction && /^\/\/( |$)/ {
    has_begun = 1
    if (!sub(/^\/\/   /, "///     ")) sub(/^\/\//, "///")
    print
    next
}
{ in_introduction = 0; print }
