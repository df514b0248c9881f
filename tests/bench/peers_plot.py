#!/usr/bin/python3
"""Plots Quorate's speedup over etcd and Redis in the JSON results of peers_bench.py."""
import argparse
import pathlib

import matplotlib
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, LogLocator, NullLocator

from peers_loads import ETCD, REDIS
from peers_results import Results, label

# The markers tell the systems apart without colour.
STYLES = {ETCD: ('#0072b2', 'o'), REDIS: ('#cc3311', '^')}


def draw(results: Results) -> Figure:
    loads = results.compared_loads()
    figure = Figure(figsize=(8, 1.4 + 0.27 * len(loads)), layout='constrained')
    axes = figure.subplots()
    axes.set_xscale('log')
    for peer, (colour, marker) in STYLES.items():
        ratios = {row: ratio for row, load in enumerate(loads) if (ratio := results.speedup(load, peer)).value}
        axes.plot([ratio.value for ratio in ratios.values()], list(ratios), marker, color=colour, label=f'over {results.version(peer)}')
        for row, ratio in ratios.items():
            axes.plot(ratio.rounds, [row] * len(ratio.rounds), '|-', color=colour, linewidth=1)
    axes.axvline(1, color='black', linewidth=1)
    axes.xaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))
    axes.xaxis.set_minor_locator(NullLocator())
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f'{value:g}'))
    scaled = ' (scaled-down or modified run)' if results.record['changed_settings'] else ''
    axes.set_xlabel(f"Quorate's speedup, with a tick for each round{scaled}")
    axes.set_yticks(range(len(loads)), [label(load) for load in loads])
    axes.set_ylim(len(loads) - 0.5, -0.5)
    axes.tick_params(axis='y', length=0)
    axes.grid(color='#dddddd')
    axes.spines[['top', 'right', 'left']].set_visible(False)
    axes.legend(loc='lower right', bbox_to_anchor=(1, 1), ncols=len(STYLES), frameon=False, handletextpad=0)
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
