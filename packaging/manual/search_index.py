"""MkDocs hooks that add search.js to the theme's search, and prepare the index for its queries."""

import json
import re
from pathlib import Path

# The pages that rank below a guide with the same words, and the exception among them.
BACKGROUND = ("docs/reference/", "docs/internals/", "CHANGELOG/", "CONTRIBUTING/")
COMMANDS = "docs/reference/commands/"


def as_one_word(flag: re.Match[str]) -> str:
    """Joins a flag's parts with non-breaking hyphens, at which the search does not split words."""
    return "--" + flag[1].replace("-", "\u2011")


def on_post_build(config: dict[str, str]) -> None:
    """Runs after the search plugin has written the index."""
    [worker] = Path(config["site_dir"]).glob("assets/javascripts/workers/search.*.js")
    worker.write_bytes(Path(__file__).with_name("search.js").read_bytes() + worker.read_bytes())
    file = Path(config["site_dir"]) / "search" / "search_index.json"
    index = json.loads(file.read_text(encoding="utf-8"))
    for section in index["docs"]:
        for field in ("title", "text"):
            section[field] = re.sub(r"--([a-z][\w-]*)", as_one_word, section[field])
        if section["location"].startswith(BACKGROUND) and not section["location"].startswith(COMMANDS):
            section["boost"] = 0.5
    file.write_text(json.dumps(index), encoding="utf-8")
