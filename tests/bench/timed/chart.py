"""Draws pairs of bars as SVG. Each pair has its own scale, which starts at zero."""

from typing import NamedTuple
from xml.sax.saxutils import escape

COLORS = ("#0b7285", "#adb5bd")
COLUMNS, COLUMN_WIDTH, BAR_WIDTH, MARGIN = 2, 470, 360, 20
LEGEND_HEIGHT, PAIR_HEIGHT, BAR_HEIGHT = 50, 76, 18


class Pair(NamedTuple):
    title: str
    values: tuple
    labels: tuple


def text(x, y, content, style=""):
    return f'<text x="{x:.0f}" y="{y}"{style}>{escape(content)}</text>'


def bar(x, y, width, color):
    return f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{BAR_HEIGHT - 2}" fill="{color}"/>'


def draw_pair(pair, x, y):
    yield text(x, y + 12, pair.title, ' font-weight="600"')
    for i, (value, label) in enumerate(zip(pair.values, pair.labels, strict=True)):
        width, top = BAR_WIDTH * value / max(pair.values), y + 21 + i * BAR_HEIGHT
        yield bar(x, top, width, COLORS[i])
        yield text(x + width + 6, top + 13, label)


def draw(names, pairs):
    width = 2 * MARGIN + COLUMNS * COLUMN_WIDTH
    height = LEGEND_HEIGHT + -(-len(pairs) // COLUMNS) * PAIR_HEIGHT
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}"'
             f' width="{width}" font-family="sans-serif" font-size="13" fill="#212529">',
             f'<rect width="{width}" height="{height}" fill="#fff"/>']
    for i, name in enumerate(names):
        x = MARGIN + i * 110
        parts += [bar(x, 16, BAR_HEIGHT - 2, COLORS[i]), text(x + 22, 29, name)]
    for i, pair in enumerate(pairs):
        row, column = divmod(i, COLUMNS)
        parts += draw_pair(pair, MARGIN + column * COLUMN_WIDTH, LEGEND_HEIGHT + row * PAIR_HEIGHT)
    return "\n".join([*parts, "</svg>", ""])
