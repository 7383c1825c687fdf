def seeds(text):
    """1..3,7 is 1, 2, 3 and 7."""
    ends = [part.partition("..") for part in text.split(",")]
    return [seed for first, _, last in ends for seed in range(int(first), int(last or first) + 1)]


def pytest_addoption(parser):
    parser.addoption("--seeds", type=seeds, help="compare these seeds with a live Kafka, for example 1..300")
    parser.addoption("--record", action="store_true", help="replace the recording by Kafka's transcripts")
    parser.addoption("--shrink", type=int, default=1, metavar="N", help="with a live Kafka, shrink so many kinds of difference")
