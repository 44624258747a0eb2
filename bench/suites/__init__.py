"""One module for each suite. docs/reference/benchmarks.md describes what a module defines."""
