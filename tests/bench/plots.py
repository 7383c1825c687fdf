"""SVG plots of medians, with whiskers for the range. Figures map a contestant to its values by round."""
import math
from html import escape
from statistics import median

WIDTH = 900
COLORS = {"kvorum": "#0072b2", "nosync": "#56b4e9", "kafka": "#d55e00", "kafka-flush": "#e69f00", "limit": "#888888"}


def color(name):
    return COLORS.get(name, "#009e73")


def text(x, y, words, anchor="start", style=""):
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" {style}>{escape(words)}</text>'


def line(points, stroke="#222222", width=1):
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return f'<polyline points="{path}" fill="none" stroke="{stroke}" stroke-width="{width}"/>'


def document(title, height, parts):
    head = (f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
            'font-family="sans-serif" font-size="12"><rect width="100%" height="100%" fill="white"/>')
    return "\n".join([head, text(16, 26, title, style='font-size="16" font-weight="bold"'), *parts, "</svg>\n"])


def bars(title, panels, number):
    """Panels are (title, unit, figures), each with its own scale from zero."""
    height = 50 + 18 * max(len(figures) for _, _, figures in panels)
    parts = []
    for index, (heading, unit, figures) in enumerate(panels):
        left, top = 16 + index % 2 * WIDTH // 2, 56 + index // 2 * height
        parts += [text(left, top, heading, style='font-weight="bold"'), text(left, top + 15, unit, style='fill="#555555"')]
        zero, scale = left + 84, 260 / (max(map(max, figures.values())) or 1)
        for place, (name, found) in enumerate(figures.items()):
            y, end = top + 31 + 18 * place, zero + max(found) * scale
            parts += [text(zero - 6, y + 4, name, "end"),
                      line([(zero, y), (zero + median(found) * scale, y)], color(name), 14),
                      line([(zero + min(found) * scale, y), (end, y)]), text(end + 6, y + 4, number(median(found)))]
    return document(title, 44 + (len(panels) + 1) // 2 * height, parts)


def lines(title, points, number):
    """Points map a count, on a logarithmic axis, to figures."""
    highest = max(max(found) for figures in points.values() for found in figures.values())
    step = next(s for m in (1, 2, 5, 10) if 5 * (s := m * 10**math.floor(math.log10(highest / 5))) >= highest)

    def at(count, value):
        return 90 + 660 * math.log(count / min(points), max(points) / min(points)), 330 - 56 * value / step
    parts = [text(at(count, 0)[0], 350, f"{count:,}", "middle") for count in points]
    for tick in range(6):
        y = 330 - 56 * tick
        parts += [line([(90, y), (750, y)], "#dddddd"), text(80, y + 4, number(tick * step), "end")]
    for place, name in enumerate(dict.fromkeys(name for figures in points.values() for name in figures)):
        own = [(count, points[count][name]) for count in sorted(points) if name in points[count]]
        parts += [line([at(count, median(found)) for count, found in own], color(name), 2),
                  text(775, 60 + 20 * place, name, style=f'fill="{color(name)}" font-weight="bold"')]
        for count, found in own:
            x, y = at(count, median(found))
            parts += [line([at(count, min(found)), at(count, max(found))], color(name)),
                      f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3.5" fill="{color(name)}"/>']
    return document(title, 370, parts)
