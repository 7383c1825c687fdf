"""Links in Markdown pages resolve, and everything that code or pages cite is defined in the repository."""
import os
import re
from pathlib import Path

RULES = "replication/RULES.md"
EVIDENCE = "tests/evidence.md"
ALERTS = "deploy/docs/alerts.md"
INDEX = "deploy/docs/README.md"
ALERT_RULES = "deploy/monitoring/rules.yml"

FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
C_TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)
SEPARATOR = r"(?:,\s+|\s+and\s+|\s+to\s+|[-–])"
NUMBER = r"\d+(?:\.\d+)?"
DOTTED = r"[1-9]\d?\.[1-9]\d?"
# "rules 4.1 and 4.2", or without the word: "(4.1, 4.2)".
RULE = re.compile(rf"\b[Rr]ules?\s+({NUMBER}(?:{SEPARATOR}{DOTTED})*)|(?<!\w)\(({DOTTED}(?:{SEPARATOR}{DOTTED})*)[),;:]")
# In a C comment, any such number is a rule unless it is a version or has a unit.
BARE_RULE = re.compile(rf"(?<![\w.]){DOTTED}(?!\w|\.\d)")
NOT_A_RULE = re.compile(rf"\b(?:Linux|[Kk]ernel|Kafka|librdkafka|section|before|since)\s+[\d.]+(?:{SEPARATOR}[\d.]+)*"
                        r"|[\d.]+\s+(?:%|(?:[mnuµ]?s|[KMG]i?B|times)\b)")
ROW = re.compile(rf"\b[Rr]ows?\s+(\d+(?:{SEPARATOR}\d+)*)")
INVARIANT = re.compile(r"(?<![\w%])[RPGT][1-9]\d?\b(?!:\d)")
# A string that is only a file name is a path that the program uses, such as its output.
PAGE = re.compile(r"""(?<![\w/.:*-])(?!(?<=")[\w./-]+")[\w./-]*\w\.md\b""")


def read(paths):
    """The text files among paths, by path. Fuzz inputs, lock files and this check's own examples cite nothing."""
    texts = {}
    for path in paths:
        if re.search(r"/corpus/|-lock\.json$|\.sum$|^tests/golden/.*\.txt$|^tests/lint/references\.py$", path):
            continue
        try:
            texts[path] = Path(path).read_text(encoding="utf-8")
        except (UnicodeDecodeError, IsADirectoryError):
            continue
    return texts


def anchors(text):
    """The anchors that GitHub gives a page's headings."""
    slugs = [re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
             for title in re.findall(r"^#+ (.*)", FENCED.sub("", text), re.MULTILINE)]
    return {f"{slug}-{slugs[:i].count(slug)}" if slug in slugs[:i] else slug for i, slug in enumerate(slugs)}


def link_problems(path, texts, paths):
    text = re.sub(r"`[^`\n]*`", "", FENCED.sub("", texts[path]))
    for link in re.findall(r"\]\((?!\w+:)([^)\s]+)", text):
        name, _, anchor = link.partition("#")
        target = os.path.normpath(os.path.join(os.path.dirname(path), name)) if name else path
        if not any(p == target or p.startswith(target + "/") for p in paths):
            yield f"{path}: link {link}: no such file in the repository"
        elif anchor and anchor not in anchors(texts.get(target, "")):
            yield f"{path}: link {link}: no such heading"


def definitions(texts):
    """Kind of citation -> (the page that defines them, their names)."""
    return {
        "rule": (RULES, set(re.findall(rf"^(?:## |- \*\*)({NUMBER})", texts[RULES], re.MULTILINE))),
        "fault row": (EVIDENCE, set(re.findall(r"^\| (\d+) \|", texts[EVIDENCE], re.MULTILINE))),
        "invariant": (EVIDENCE, set(re.findall(r"^(?:\| |- \*\*)([RPGT]\d+)\b", texts[EVIDENCE], re.MULTILINE))),
        "page": ("the repository", {"/".join(p.split("/")[i:]) for p in texts if p.endswith(".md")
                                    for i in range(p.count("/") + 1)}),
    }


def citations(path, text):
    """(kind, name) of each citation."""
    if path.endswith((".c", ".h", ".proto")):
        tokens = [re.sub(r"\n\s*\*", " ", token) for token in C_TOKEN.findall(text)]
        text = "\n".join(tokens)
        comments = NOT_A_RULE.sub("", "\n".join(t for t in tokens if t.startswith("/")))
        yield from (("rule", n) for n in BARE_RULE.findall(comments))
    for named, bare in RULE.findall(text):
        yield from (("rule", n) for n in re.findall(NUMBER, named or bare))
    for rows in ROW.findall(text):
        yield from (("fault row", n) for n in re.findall(r"\d+", rows))
    yield from (("invariant", n) for n in INVARIANT.findall(text))
    yield from (("page", re.sub(r"^(\.\.?/)+", "", n)) for n in PAGE.findall(text))


def citation_problems(path, text, defined):
    for kind, name in sorted(set(citations(path, text))):
        where, names = defined[kind]
        if name not in names:
            yield f"{path} cites {kind} {name}, which is not in {where}"


def manual_problems(texts):
    """The index lists every page of the manual, and the manual explains exactly the shipped alerts."""
    for path in texts:
        if path.startswith("deploy/docs/") and path != INDEX and f"]({Path(path).name}" not in texts[INDEX]:
            yield f"{INDEX} does not link to {path}"
    shipped = set(re.findall(r"alert: (\w+)", Path(ALERT_RULES).read_text(encoding="utf-8")))
    explained = set(re.findall(r"^\| \**`(\w+)`", texts[ALERTS], re.MULTILINE))
    yield from (f"{ALERTS} has no row for the alert {name}" for name in sorted(shipped - explained))
    yield from (f"{ALERTS} has a row for {name}, which is not in {ALERT_RULES}" for name in sorted(explained - shipped))


def check_links(paths):
    texts = read(p for p in paths if p.endswith(".md"))
    yield from manual_problems(texts)
    for path in texts:
        yield from link_problems(path, texts, paths)
    for bad in ("[a](absent.md)", "[a](README.md#absent)", "[a](#absent)", "[a](../README.md)"):
        if not any(link_problems("x.md", {**texts, "x.md": bad}, [*paths, "x.md"])):
            yield f"the link check misses {bad}"


def check_citations(paths):
    texts = read(paths)
    defined = definitions(texts)
    for path, text in texts.items():
        yield from citation_problems(path, text, defined)
    for bad in ("rule 99", "rules 1.1 and\n * 1.99", "(1.1, 1.99)", "see 1.99.", "rows 1-99", "P99", "absent.md"):
        if not any(citation_problems("x.c", f"/* {bad} */", defined)):
            yield f"the citation check misses {bad!r}"
