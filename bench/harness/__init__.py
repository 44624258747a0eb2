"""The driver and the fixture that all benchmark suites share."""
