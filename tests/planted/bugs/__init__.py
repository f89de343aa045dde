"""The lists of planted bugs. ../README.md has the rules for an entry."""
