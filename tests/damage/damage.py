"""The columns of the matrix: what happens to a file. All of it works on trees in memory."""
import re
from dataclasses import dataclass
from pathlib import PurePath

import trees
from kinds import DIGIT, LEFT_BEHIND, MOVED, OLDER, SHORT
from stage import Moment


@dataclass
class Damage:
    moment: Moment
    path: str
    tree: dict  # the damaged one
    touched: list  # the path, and where it went

    def undo(self, root):
        """What an operator does who has a good copy of just this file."""
        for path in self.touched:
            files = trees.below(self.moment.tree, path)
            if path in files and (root / untrashed(str(PurePath(path).parent))).exists():  # the log may have left the trash
                path, files = untrashed(path), {untrashed(path): files[path]}
            trees.remove(root / path)
            trees.write(root, files)


def untrashed(path):
    return re.sub(r"\.\w+-trash", "", path)


def find(tree, pattern, beside=""):
    """The last path of a file or folder that matches, or None."""
    topic_id = next(re.search(rb"topic_id: (\S+)", f.data)[1] for name, f in tree.items() if name.endswith("orders-0/partition.metadata"))
    pattern = re.compile(pattern.replace("ORDERS_ID", topic_id.decode()))
    paths = {*tree, *(name.rpartition("/")[0] for name in tree)}
    return max((path for path in paths if pattern.fullmatch(path) and (not beside or f"{path[0]}/{beside}-0" in paths)), default=None)


def older_version(moments, kind, path):
    """The oldest one that differs. An object's predecessor takes its name, since it would otherwise just be deleted."""
    present = trees.below(moments[kind.moment].tree, path)
    for name, moment in moments.items():
        if name == kind.moment:
            break
        if old := find(moment.tree, kind.older or re.escape(path)):
            files = {path: moment.tree[old]} if path.startswith("bucket/") and not kind.empty else trees.below(moment.tree, old)
            if files != present:
                return files
    raise AssertionError(f"the story has no older version of {path}")


def elsewhere(path):
    """The same path on the other disk, where it replaces any such file. An object goes to another folder."""
    top, rest = path.split("/", 1)
    return f"bucket/elsewhere/{PurePath(path).name}" if top == "bucket" else f"{'b' if top == 'a' else 'a'}/{rest}"


def inflict(moments, kind, damage):
    moment = moments[kind.moment]
    path = find(moment.tree, kind.path, kind.beside)
    assert path, f"the story leaves no {kind.path}"
    files, instead, touched = trees.below(moment.tree, path), {}, [path]
    if damage == DIGIT:
        instead = {path: files[path]._replace(data=kind.digit(files[path].data))}
    elif damage == SHORT:
        instead = {path: trees.File(files[path].data[:len(files[path].data) // 2])}
    elif damage == OLDER and kind.older == LEFT_BEHIND:
        moment, instead = moments["stopped"], files
    elif damage == OLDER:
        instead = older_version(moments, kind, path)
        touched += instead.keys() - trees.below(instead, path).keys()
    elif damage == MOVED:
        instead = {elsewhere(name): file for name, file in files.items()}
        touched.append(elsewhere(path))
    tree = {name: file for name, file in moment.tree.items() if name not in files} | instead
    assert tree != moment.tree, f"{path} is as it was"
    return Damage(moment, path, tree, touched)
