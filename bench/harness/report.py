"""Turns results into Markdown tables and an SVG chart."""

import contextlib
from collections.abc import Callable
from html import escape
from pathlib import Path
from statistics import median
from typing import Any

Json = dict[str, Any]
COLORS = ["#1f6feb", "#e08a1e", "#8c959f", "#2da44e", "#a475f9"]
COSTS: dict[str, Callable[[Json], float]] = {
    "Seconds": lambda run: run["seconds"],
    "p99, ms": lambda run: run["p99_millis"],
    "Hits, %": lambda run: run["hit_percent"],
    "Store MB": lambda run: run["store_bytes"] / 1e6,
    "Best possible MB": lambda run: run["best_store_bytes"] / 1e6,
    "Memcached MB": lambda run: run["memcached_bytes"] / 1e6,
    "Per byte used": lambda run: run["store_bytes"] / run["bytes"],
    "Store requests": lambda run: run["s3_gets"] + run["s3_puts"] + run["s3_lists"],
    "In flight": lambda run: run["peak_requests"],
    "Metadata requests": lambda run: sum(run["requests"].values()),
    "Round trips": lambda run: run["round_trips"],
    "Per operation": lambda run: run["round_trips"] / run["operations"],
    "Link MB": lambda run: (run["link_bytes_sent"] + run["link_bytes_received"]) / 1e6,
    "Liveness requests/s": lambda run: run["liveness_per_second"],
    "Raft entries": lambda run: run["raft_entries"],
    "Log writes": lambda run: run["raft_log_writes"],
    "Metadata MB": lambda run: run["metadata_bytes"] / 1e6,
    "Failed calls": lambda run: run["failed_calls"],
    "Expired sessions": lambda run: run["expired_sessions"],
    "Server CPU, s": lambda run: run["cpu_seconds"]["metaserver"],
    "Server CPU, µs/op": lambda run: run["cpu_seconds"]["metaserver"] * 1e6 / run["operations"],
    "Mount CPU, µs/op": lambda run: run["cpu_seconds"]["mount"] * 1e6 / run["operations"],
    "GC pause, ms": lambda run: run["longest_pause_millis"],
    "Mount CPU, s": lambda run: run["cpu_seconds"]["mount"],
    "Mount CPU, s/GiB": lambda run: run["cpu_seconds"]["mount"] * 2**30 / run["bytes"],
    "Utilization": lambda run: run["utilization"],
    "Machine CPU, s": lambda run: run["machine_cpu_seconds"],
    "Peak MiB": lambda run: sum(run["peak_mib"].values()),
}


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def select(runs: list[Json], **wanted: object) -> list[Json]:
    return [run for run in runs if wanted.items() <= run.items()]


def value(runs: list[Json]) -> float:
    return float(median(run["value"] for run in runs))


def ratio(runs: list[Json], others: list[Json]) -> float | None:
    """Returns the median of the rounds' ratios, which a drift in the machine's speed affects least."""
    ratios = [a["value"] / b["value"] for a in runs for b in select(others, round=a["round"]) if b["value"]]
    return median(ratios) if ratios else None


def table(lines: list[list[str]]) -> str:
    """Aligns the columns, and omits the empty ones. The first line is the header."""
    columns = []
    for i, (title, *cells) in enumerate(zip(*lines, strict=True)):
        if any(cells):
            width = max(4, *map(len, [title, *cells]))
            rule = "-" * (width - 1) + (":" if i else "-")
            columns.append([cell.rjust(width) if i else cell.ljust(width) for cell in (title, rule, *cells)])
    return "".join(f"| {' | '.join(line)} |\n" for line in zip(*columns, strict=True))


class Report:
    def __init__(self, results: Json) -> None:
        self.results, self.runs = results, results["runs"]
        self.systems = list(dict.fromkeys(run["system"] for run in self.runs))
        self.rows = {run["row"]: run for run in self.runs}

    def caption(self) -> list[str]:
        rounds, setup = max(run["round"] for run in self.runs), []
        if store := self.results.get("store"):
            bandwidth = f"{store['mbps']} MB/s a connection" if store["mbps"] else "no bandwidth limit"
            setup.append(f"{store['scheme'].upper()} store, {store['latency_seconds'] * 1000:g} ms away, {bandwidth}.")
        if cluster := self.results.get("cluster"):
            setup.append(f"Metaservers: {cluster['metaservers']}, authentication {'on' if cluster['auth'] else 'off'}.")
        machine = " of ".join(filter(None, [f"{self.results['cores']} cores", self.results.get("processor")]))
        setup += [f"{machine}.", f"Medians of {rounds} rounds." if rounds > 1 else "One round."]
        return [self.results.get("command", ""), " ".join(setup)]

    def columns(self, row: str) -> list[list[Json]]:
        return [select(self.runs, row=row, system=system) for system in self.systems]

    def figures(self) -> str:
        first, *others = self.systems
        lines = [["Workload", *self.systems, *(f"{first} / {other}" for other in others), "(Ratio to)"]]
        lines[0] += ["Best possible", "Target"]
        for row, sample in self.rows.items():
            reference = sample.get("reference", "") if sample.get("reference") != row else ""
            columns, cells = self.columns(row), []
            for runs, references in zip(columns, self.columns(reference), strict=True):
                relative = ratio(runs, references)
                cells.append((number(value(runs)) if runs else "") + (f" ({relative:.2f})" if relative else ""))
            ratios = [ratio(columns[0], runs) for runs in columns[1:]]
            lines.append([f"{row}, {sample['unit']}", *cells, *(f"{r:.2f}" if r else "" for r in ratios), reference])
            lines[-1] += [number(sample[key]) if key in sample else "" for key in ("best_value", "target_value")]
        return table(lines)

    def bounds(self) -> str:
        """Shows the lowest bound of each kind, from the median round."""
        lines = [["Bound", "Thread", "Lock", "Window", "Lowest"]]
        for row in self.rows:
            for runs in filter(None, self.columns(row)):
                run = sorted(runs, key=lambda run: run["value"])[(len(runs) - 1) // 2]
                if kinds := run.get("bounds"):
                    lowest = {kind: min((b, name) for name, b in bounds.items()) for kind, bounds in kinds.items() if bounds}
                    cells = [f"{lowest[kind][1]}: {number(lowest[kind][0])}" if kind in lowest else "" for kind in kinds]
                    title = f"{row}, {run['unit']}" + (f": {run['system']}" if self.systems[1:] else "")
                    lines.append([title, *cells, min(lowest, key=lowest.__getitem__)])
        return f"{table(lines)}\n" if lines[1:] else ""

    def costs(self) -> str:
        lines = [["Cost", *COSTS]]
        for row in self.rows:
            for system, runs in zip(self.systems, self.columns(row), strict=True):
                cells = dict.fromkeys(COSTS, "")
                for name, cost in COSTS.items():
                    with contextlib.suppress(KeyError, ZeroDivisionError):  # it does not apply to this row
                        cells[name] = number(median(map(cost, runs))) if runs else ""
                if any(cells.values()):
                    lines.append([f"{row}: {system}" if self.systems[1:] else row, *cells.values()])
        return table(lines)

    def chart(self) -> str:
        """Scales the bars by row if systems are compared, and otherwise by unit."""

        def text(x: float, y: float, words: str, anchor: str = "start") -> str:
            return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{escape(words)}</text>'

        def bar(x: float, y: float, length: float, column: int) -> str:
            return f'<rect x="{x}" y="{y}" width="{length:.1f}" height="13" fill="{COLORS[column % len(COLORS)]}"/>'

        left = 30 + 7 * max(map(len, self.rows))
        width, x, y = max(900, left + 560), 16, 66
        parts = [text(16, 24, self.caption()[1])]
        width = max(width, 32 + 7 * len(self.caption()[1]))
        for i, system in enumerate(self.systems):
            parts += [bar(x, 40, 13, i), text(x + 18, 51, system)]
            x += 44 + 8 * len(system)
        for row, sample in self.rows.items():
            scope = "row" if self.systems[1:] else "unit"
            largest = max(run["value"] for run in self.runs if run[scope] == sample[scope]) or 1
            parts += [f'<path d="M16 {y}H{width - 16}" stroke="#d8dee4"/>', text(left - 10, y + 17, row, "end")]
            for i, runs in enumerate(self.columns(row)):
                if runs:
                    length, label = 400 * value(runs) / largest, f"{number(value(runs))} {sample['unit']}"
                    parts += [bar(left, y + 6, length, i), text(left + length + 6, y + 17, label)]
                    y += 15
            y += 10
        size, font = f'width="{width}" height="{y + 10}"', 'font-family="Helvetica, Arial, sans-serif" font-size="13"'
        header = f'<svg xmlns="http://www.w3.org/2000/svg" {size} viewBox="0 0 {width} {y + 10}" {font}>'
        return "\n".join([header, f'<rect {size} fill="#fff"/>', *parts, "</svg>\n"])

    def write(self, prefix: Path) -> str:
        """Writes PREFIX.md and PREFIX.svg, and returns the tables."""
        command, setup = self.caption()
        markdown = f"    {command}\n\n{setup}\n\n{self.figures()}\n{self.bounds()}{self.costs()}"
        Path(f"{prefix}.md").write_text(markdown)
        Path(f"{prefix}.svg").write_text(self.chart())
        return markdown
