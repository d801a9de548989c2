"""The application's own transactions inside a branch. docs/internals/inner-transactions.md has the rules."""
