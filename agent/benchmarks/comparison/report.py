"""usage: report.py RESULTS CHART

Prints the results of comparison.sh as a Markdown table, and draws them as an SVG chart.
"""
import csv
import sys
from statistics import median

import matplotlib
from matplotlib.figure import Figure
from matplotlib.transforms import blended_transform_factory

TITLES = {
    "failed": "Failed requests",
    "slow": "Slower than 1 s",
    "leases": "Lost leases",
    "events": "Missed events",
    "watches": "Ended watches",
    "elections": "Elections",
    "away": "Member away",
    "seconds": "Duration",
}
UNITS = {"away": " s", "seconds": " s"}
AGENT_COLOR, OTHER_COLOR, TEXT_COLOR = "#4c9be8", "#b8bfc7", "#1f2328"


def read_results(path):
    """Returns the description of the run, and the rounds of each contender of each task."""
    tasks = {}
    with open(path, encoding="utf-8") as file:
        description = file.readline().lstrip("# ").strip()
        for row in csv.DictReader(file, delimiter="\t"):
            tasks.setdefault(row["task"], {}).setdefault(row["contender"], []).append(row)
    return description, tasks


def values(rounds, column):
    return [float(row[column]) for row in rounds]


def format_number(number, column):
    return f"{number:,.1f}" if column in UNITS else f"{number:,g}"


def format_median(rounds, column):
    return format_number(median(values(rounds, column)), column) + UNITS.get(column, "")


def format_cells(rounds, baseline, column):
    """Returns the median with its range, and for a time also its ratio to the baseline."""
    low, high = (format_number(extreme(values(rounds, column)), column) for extreme in (min, max))
    cells = [format_median(rounds, column) + ("" if low == high else f" ({low}–{high})")]
    if column == "seconds":
        ratio = median(values(rounds, column)) / median(values(baseline, column))
        cells.append("" if rounds is baseline else f"{ratio:.2f}")
    return cells


def print_table(tasks):
    rows = [["Task", "With", *TITLES.values(), "Ratio"]]
    for task, contenders in tasks.items():
        baseline = next(iter(contenders.values()))
        for contender, rounds in contenders.items():
            cells = [cell for column in TITLES for cell in format_cells(rounds, baseline, column)]
            rows.append([task if rounds is baseline else "", contender, *cells])
    widths = [max(map(len, column)) for column in zip(*rows)]
    rows.insert(1, ["-" * width for width in widths])
    for row in rows:
        print("| " + " | ".join(cell.ljust(width) for cell, width in zip(row, widths)) + " |")


def draw_bar(axes, y, contenders, contender, column):
    rounds = contenders[contender]
    # Each task has its own scale, or the largest figure would hide the differences within the others.
    scale = max(1, *(max(values(others, column)) for others in contenders.values()))
    numbers = [number / scale for number in values(rounds, column)]
    axes.barh(y, median(numbers), height=0.7, color=AGENT_COLOR if contender.startswith("etcd-agent") else OTHER_COLOR)
    axes.plot(numbers, [y] * len(numbers), "o", markersize=2.5, color=TEXT_COLOR, clip_on=False)
    # The medians form a column before the bars, where no dot can cover them or be taken for them.
    axes.annotate(format_median(rounds, column), (0, y), xytext=(-6, 0), textcoords="offset points", ha="right", va="center")


def draw_chart(caption, tasks, path):
    # With a fixed salt and no date, the same results give the same file.
    matplotlib.rcParams.update({"svg.hashsalt": "comparison", "font.size": 10, "text.color": TEXT_COLOR})
    # The background is opaque, so that the chart is readable on a dark page too.
    figure = Figure(figsize=(16, 7.5), facecolor="white")
    panels = figure.subplots(1, len(TITLES), sharey=True, gridspec_kw=dict(left=0.19, right=0.98, top=0.92, bottom=0.12, wspace=0.75))
    margin = blended_transform_factory(figure.transFigure, panels[0].transData)
    y = 0
    for task, contenders in tasks.items():
        figure.text(0.015, y, task, transform=margin, va="center", weight="bold")
        for contender in contenders:
            y -= 1
            figure.text(0.025, y, contender, transform=margin, va="center")
            for axes, column in zip(panels, TITLES):
                draw_bar(axes, y, contenders, contender, column)
        y -= 1.3
    for axes, title in zip(panels, TITLES.values()):
        axes.set_title(title, loc="left", x=-0.2, fontsize=10, weight="bold")
        axes.set(xlim=(0, max(1, axes.get_xlim()[1])), ylim=(y + 0.7, 0.3))
        axes.set_axis_off()
    figure.text(0.015, 0.025, caption, fontsize=9, linespacing=1.5)
    figure.savefig(path, format="svg", metadata={"Date": None})


def main(results, chart):
    description, tasks = read_results(results)
    count = max(len(rounds) for contenders in tasks.values() for rounds in contenders.values())
    sample = "one round" if count == 1 else f"{count} rounds"
    print_table(tasks)
    print(f"\nMedians and ranges of {sample}. A ratio compares with the first row of its task.\n{description}.")
    legend = f"Shorter is better. Bars are medians of {sample}, and each dot is a round. Each task has its own scale."
    draw_chart(f"{legend}\n{description}.", tasks, chart)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
