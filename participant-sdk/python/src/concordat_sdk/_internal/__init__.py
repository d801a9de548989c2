"""Private modules. Programs must not import them."""
