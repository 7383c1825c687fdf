"""Turns results into Markdown tables and plots."""
import json
from statistics import median

import plots
from scenarios import GROUPS, RSS, SCENARIOS

BEGIN, END = "<!-- begin benchmark results -->", "<!-- end benchmark results -->"


def number(value):
    return f"{float(f'{value:.3g}'):,.0f}" if value >= 100 else f"{value:.3g}"


def values(result, metric):
    """Each contestant's figures by round. One that failed has none."""
    return {name: [sample[metric] for sample in samples] for name, samples in result["samples"].items()
            if samples and metric in samples[0] and name not in result["failures"]}


def ratio(figures, other):
    if "kvorum" not in figures:
        return None
    base = median(figures.get(other, [0])) if other else 1
    return median(figures["kvorum"]) / base if base else None


def verdict(row, target, figures):
    if not target:
        return ""
    sign = "≤" if row.lower_is_better else "≥"
    text = " or ".join(f"{sign} {bound:.3g}" + (f" × {other}" if other else "") for other, bound in target.items())
    held = [found <= bound if row.lower_is_better else found >= bound
            for other, bound in target.items() if (found := ratio(figures, other)) is not None]
    return f"{text}: {'met' if any(held) else '**missed**' if held else 'not measured'}"


def cell(figures, name):
    if name not in figures:
        return ""
    found = figures[name]
    text = number(median(found)) + (f" [{number(min(found))}–{number(max(found))}]" if len(found) > 1 else "")
    if name != "kvorum" and (times := ratio(figures, name)) is not None:
        text += f" **{number(times)}×**"
    return text


def table(heading, entries):
    """Entries are (title, row, figures)."""
    names = list(dict.fromkeys(name for _, _, figures in entries for name in figures))
    targets = [key for key in ("must", "aim")
               if any(ratio(figures, other) is not None for _, row, figures in entries for other in getattr(row, key))]
    lines = [["scenario", "unit", *names, *targets], ["---"] * (2 + len(names) + len(targets))]
    lines += [[title, row.unit, *(cell(figures, name) for name in names),
               *(verdict(row, getattr(row, key), figures) for key in targets)] for title, row, figures in entries]
    return f"### {heading}\n\n" + "".join(f"| {' | '.join(line)} |\n" for line in lines)


def conditions(context):
    sizes = context["sizes"]
    text = (f"Commit {context['commit']}, {context['date']}, {context['machine']}. Rounds: {sizes['rounds']}, each at "
            f"most {sizes['seconds']:g} s or {sizes['bytes'] // 10**6} MB.")
    if warm := context.get("warm_up"):
        text += f" Kafka's rate was {'steady' if warm['steady'] else '**not yet steady**'} after {warm['seconds']:.0f} s of warm-up."
    return text + " **Tiny sizes: these figures only test the benchmark.**" * context["tiny"] + "\n"


def tables(results):
    runs = {}
    for name, result in results.items():
        runs.setdefault(conditions(result["context"]), []).append(f"`{name}`")
    parts = [f"- {', '.join(names)}: {text}" if len(runs) > 1 else text for text, names in runs.items()]
    parts.append("Cells show the median, the range and, in bold, Kvorum's median divided by that contestant's.\n")
    memory = []
    for group, heading in GROUPS.items():
        done = [s for s in SCENARIOS if s.group == group and s.name in results]
        if done:
            parts.append(table(heading, [("" if i else s.title, row, values(results[s.name], row.metric))
                                         for s in done for i, row in enumerate(s.rows)]))
        peaks = {}
        for scenario in done:
            for name, found in values(results[scenario.name], RSS.metric).items():
                peaks[name] = [max(found + peaks.get(name, []))]
        if peaks and group != "isolation":
            memory.append((heading, RSS, peaks))
    if memory:
        parts.append(table("Peak RSS of the largest broker", memory))
    parts += [f"**Failed:** {name}, {who}: {why}\n" for name, result in results.items()
              for who, why in result["failures"].items()]
    return "\n".join(parts)


def draw(results):
    """Yields (name, SVG) for each plot that has data."""
    for group, heading in GROUPS.items():
        panels = [(s.title, row.unit + ", lower is better" * row.lower_is_better, figures)
                  for s in SCENARIOS if s.group == group and s.name in results for row in s.rows
                  if (row.must or group == "rest") and "cpu" not in row.metric
                  and (figures := values(results[s.name], row.metric))]
        if panels:
            yield group, plots.bars(heading, panels, number)
    for axis in ("partitions", "clients"):
        points = {int(name.split("-")[1]): figures for name, result in results.items()
                  if name.startswith(axis + "-") and (figures := values(result, "rate"))}
        if len(points) > 1:
            yield axis, plots.lines(f"Records per second by number of {axis}", points, number)


def write_data(results, directory, link):
    """Writes the JSON and the plots, and returns the Markdown, in which `link` leads to the directory."""
    directory.mkdir(exist_ok=True)
    (directory / "results.json").write_text(json.dumps(results, indent=1) + "\n")
    text = tables(results)
    for name, svg in draw(results):
        (directory / f"{name}.svg").write_text(svg)
        text += f"\n![{GROUPS.get(name, 'Growth with ' + name)}]({link}{name}.svg)\n"
    return text


def write(results, directory):
    (directory / "report.md").write_text(write_data(results, directory, ""))


def write_page(results, page):
    """Replaces the text between the markers, or appends it. The data goes into a folder named like the page."""
    before, _, rest = (page.read_text() if page.exists() else "").partition(BEGIN)
    after = rest.split(END, 1)[-1] or "\n"
    page.write_text(f"{before}{BEGIN}\n{write_data(results, page.with_suffix(''), page.stem + '/')}{END}{after}")
