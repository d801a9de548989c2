"""Parts that stay open for further requests. docs/internals/open-parts.md has the protocol."""
