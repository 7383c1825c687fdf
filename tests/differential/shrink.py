"""Reduces a script to a few steps that still show a difference. All candidates of a round run side by side."""
from scripts import OUTAGES, is_event

CANDIDATES = 24


def without(steps, removed):
    return [step for step in steps if step not in removed]


def shrink(script, step, failing):
    """step is where the difference showed. failing(scripts) returns for each whether it still shows."""
    def still_failing(candidates):
        found = failing([script | {"steps": steps} for steps in candidates])
        return [steps for steps, fails in zip(candidates, found, strict=True) if fails]
    steps = script["steps"]
    steps = steps[:1 + next(i for i, s in enumerate(steps) if not is_event(s) and f"{s[0]} {s[1]}" == step)]
    # Events cost most, and candidates with different events cannot share a round.
    for events in [[event for outage in OUTAGES for event in outage], *OUTAGES]:
        if (fewer := without(steps, events)) != steps and still_failing([fewer]):
            steps = fewer
    while True:
        removable = [s for s in steps[:-1] if not is_event(s)]
        size = -(-len(removable) // CANDIDATES) or 1
        while True:
            chunks = [removable[i:i + size] for i in range(0, len(removable), size)]
            passed = still_failing([without(steps, chunk) for chunk in chunks]) if chunks else []
            if passed or size == 1:
                break
            size //= 2
        if not passed:
            return script | {"steps": steps}
        # Chunks that can go one by one can often go together: try the first two, the first three, and so on.
        merged = [[s for s in steps if all(s in other for other in passed[:count])] for count in range(2, len(passed) + 1)]
        steps = min(passed + (still_failing(merged) if merged else []), key=len)
