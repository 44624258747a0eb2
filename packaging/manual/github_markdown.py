"""MkDocs hooks for the two places where its Markdown differs from GitHub's, for which the pages are written."""

import re

# A code block outside a list, or a list item with the lines that are indented below it.
BLOCK = re.compile(r"^```(?s:.*?)^```$|^(?P<marker>(?:[-*]|\d+\.) ).*(?:\n+ .*)*", re.MULTILINE)


def indent_item(block: re.Match[str]) -> str:
    if not block["marker"]:
        return block[0]
    item = block[0].replace("\n" + " " * len(block["marker"]), "\n    ")
    # Without a blank line, the next item would continue this one's last paragraph.
    return item + "\n" if "\n\n" in item else item


def on_page_markdown(markdown: str, **_: object) -> str:
    """Indents the content of list items by the four spaces that MkDocs needs. GitHub aligns it with the item's text."""
    return BLOCK.sub(indent_item, markdown)


def on_page_content(html: str, **_: object) -> str:
    """Removes the backslash that GitHub needs before a '|' in a table cell's code."""
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)
