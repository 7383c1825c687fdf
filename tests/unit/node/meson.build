# Whole brokers in the simulated world, led by hand through one story each.
scenario_base = declare_dependency(dependencies: [sim_cluster_dep, api_dep])
if get_option('line_counts')
  # With sanitizers and counts, a broker has 60 MB. A hundred programs share one copy, instead of each linking its own.
  # Such a program must not name the broker's libraries before scenario_dep, or ASan reports their globals as duplicates.
  brokers_lib = shared_library('brokers', link_args: '-Wl,-Bsymbolic-functions',
    link_whole: [sim_cluster_lib, sim_clients_lib, sim_lib, features_lib, api_lib, node_lib], dependencies: scenario_base)
  scenario_base = declare_dependency(link_with: brokers_lib, dependencies: scenario_base)
endif
scenario_lib = static_library('scenario', 'scenario.c', 'fleet.c', 'scripted_source.c', 'tiered_fleet.c',
  'two_clusters.c', 'two_records.c',
  dependencies: [scenario_base, check_dep])
scenario_dep = declare_dependency(link_with: scenario_lib, dependencies: [scenario_base, check_dep])
foreach name : ['task', 'metadata_hold', 'move', 'stop', 'handover', 'groups', 'coordinators', 'runtime', 'damage', 'voters', 'full_disk', 'slow_disk', 'forward', 'start', 'replicas',
                'clients', 'topics', 'answers', 'data_answers', 'sequences', 'links', 'ends', 'scrub', 'compacted', 'many', 'cleaner', 'quorum',
                'configs', 'large', 'stream', 'unreadable', 'volumes', 'weak', 'bounds', 'logins', 'repair', 'unclean', 'trash',
                'local_start', 'rpc', 'freshness']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
foreach name : ['bootstrap', 'features', 'floor', 'share_groups', 'membership', 'topology', 'quorum_recovery']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
test('node_tier', executable('test_node_tier', 'test_tier.c',
  dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
test('node_folder', executable('test_node_folder', 'test_folder.c',
  dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
test('node_tier_heal', executable('test_node_tier_heal', 'test_tier_heal.c',
  dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
foreach name : ['mirror_client', 'mirror_fetch']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
foreach name : ['mirror_sync', 'mirror_check', 'mirror_deletions', 'mirror_switch']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
endforeach
test('node_mirror_repair', executable('test_node_mirror_repair', 'test_mirror_repair.c',
  dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
foreach name : ['backup', 'backup_logs', 'backup_slow']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c', 'backup_kit.c', dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
endforeach
foreach name : ['restore', 'restore_ends', 'restore_logs', 'restore_recovered', 'restore_retention', 'crowded_tier']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c', 'restore_kit.c', dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
endforeach
foreach name : ['mirror_gaps', 'mirror_property']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 300)
endforeach
foreach name : ['mirror_compare', 'mirror_configs']
  test('node_' + name, executable('test_node_' + name, 'test_' + name + '.c',
    dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
# Bugs that other systems had, as stories of whole brokers (tests/classic-bugs.md).
foreach name : ['replicas', 'producers', 'disks', 'quorum', 'groups']
  test('node_bugs_' + name, executable('test_node_bugs_' + name, 'test_bugs_' + name + '.c',
    dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
test('node_events', executable('test_node_events', 'test_events.c',
  dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('node_notices', executable('test_node_notices', 'test_notices.c',
  dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('node_frame', executable('test_node_frame', 'test_frame.c',
  dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('node_roster', executable('test_node_roster', 'test_roster.c',
  dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('node_start_plan', executable('test_node_start_plan', 'test_start_plan.c',
  dependencies: [node_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('node_mirror_append', executable('test_node_mirror_append', 'test_mirror_append.c',
  '../log/mirror_kit.c', dependencies: [scenario_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
