#!/usr/bin/python3
"""Plots the throughput and tail latency in the JSON results of peers_bench.py."""
import argparse
import pathlib

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, NullFormatter

from peers_loads import ETCD, OVER_GRPC, QUORATE, REDIS
from peers_results import Record, Results, label

# The markers tell the systems apart without colour.
STYLES = {QUORATE: ('#0072b2', 'o'), OVER_GRPC: ('#009e73', 'D'), ETCD: ('#e69f00', 's'), REDIS: ('#cc3311', '^')}
PANELS = {'requests_per_second': 'Requests per second (higher is better)', 'p99_ms': 'p99 latency, ms (lower is better)'}


def draw_panel(axes: Axes, results: Results, loads: list[Record], statistic: str) -> None:
    for system, (colour, marker) in STYLES.items():
        values = [results.median((load['name'], load['data'], system), statistic) for load in loads]
        rows = [row for row, value in enumerate(values) if value is not None]
        axes.plot([values[row] for row in rows], rows, marker, color=colour, label=system, markersize=7, alpha=0.85)
    axes.set_xscale('log')
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f'{value:,.0f}' if value >= 1 else f'{value:g}'))
    axes.xaxis.set_minor_formatter(NullFormatter())
    axes.set_yticks(range(len(loads)), [f'{label(load)}, {load["clients"]} × {load["depth"]}' for load in loads])
    axes.set_ylim(len(loads) - 0.5, -0.5)
    axes.tick_params(axis='y', length=0)
    axes.grid(color='#dddddd')
    axes.spines[['top', 'right', 'left']].set_visible(False)


def draw(results: Results) -> Figure:
    sets: dict[str, list[Record]] = {}
    for load in results.loads():
        sets.setdefault(load['data'], []).append(load)
    figure = Figure(figsize=(10, 1.8 + 0.27 * len(results.loads())), layout='constrained')
    figure.get_layout_engine().set(w_pad=0.15, h_pad=0.08)
    grid = figure.subplots(len(sets), len(PANELS), sharex='col', sharey='row', squeeze=False,
                           gridspec_kw={'height_ratios': [len(loads) for loads in sets.values()], 'width_ratios': [3, 2]})
    for row, (data, loads) in zip(grid, sets.items()):
        for axes, statistic in zip(row, PANELS):
            draw_panel(axes, results, loads, statistic)
            axes.tick_params(labelbottom=True)
        row[0].set_title(f'{results.keys(data):,} keys', loc='left', fontweight='bold')
    for axes, title in zip(grid[-1], PANELS.values()):
        axes.set_xlabel(title)
    grid[0][-1].legend(loc='lower right', bbox_to_anchor=(1, 1), ncols=len(STYLES), frameon=False, handletextpad=0, columnspacing=1)
    scaled = ' (scaled-down or modified run)' if results.record['changed_settings'] else ''
    figure.suptitle(f'Three nodes with synced writes, by load and clients × pipeline depth{scaled}')
    return figure


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('results', type=pathlib.Path, help='JSON file of peers_bench.py')
    parser.add_argument('plot', type=pathlib.Path, help='SVG or PNG file to write')
    given = parser.parse_args()
    # The same results give the same file, and its text stays text.
    matplotlib.rcParams.update({'svg.hashsalt': 'quorate', 'svg.fonttype': 'none', 'font.size': 9})
    draw(Results.read(given.results)).savefig(given.plot, metadata={'Date': None})


if __name__ == '__main__':
    main()
