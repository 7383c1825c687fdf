"""Earlier releases and this build in one cluster. README.md describes the scenarios."""
import sys

import first_release
import second_release
import third_release
from access import access_control
from lost_replicas import lost_replicas
from runner import Scenario, Suite

SCENARIOS = (first_release.rolling, first_release.mixed_bootstrap, first_release.bootstrap_servers, first_release.retention,
             access_control, second_release.combined, second_release.separate_tls, second_release.second_directory,
             second_release.unreplicated, third_release.storage, third_release.offline_copy, lost_replicas)


class Upgrade(Suite):
    def __init__(self):
        super().__init__(__doc__, [Scenario(play.__name__, play) for play in SCENARIOS])
        for option in ("--first-release", "--second-release", "--third-release"):
            self.parser.add_argument(option, metavar="FILE", required=True, help="that release's broker")

    def new_bench(self, layout):
        bench = super().new_bench(layout)
        bench.first_release, bench.second_release = self.args.first_release, self.args.second_release
        bench.third_release = self.args.third_release
        return bench


if __name__ == "__main__":
    sys.exit(Upgrade().main())
