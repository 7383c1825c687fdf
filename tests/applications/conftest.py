def pytest_addoption(parser):
    parser.addoption("--record", action="store_true", help="run on Apache Kafka, and add the outcomes to its recording")
