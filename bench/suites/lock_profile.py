"""The earlier name of 'ceilings --only small-reads'."""

from harness.options import Parser

from suites import ceilings

SMOKE, run = ceilings.SMOKE, ceilings.run


def add_options(parser: Parser) -> None:
    ceilings.add_options(parser)
    parser.set_defaults(only=["small-reads"])
