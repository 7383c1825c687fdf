# How requests wait, yield and time out, on whole brokers in the simulated world.
api_calls_lib = static_library('api_calls', 'calls.c', dependencies: [scenario_dep])
foreach name : ['authorization', 'new_leader', 'reassign', 'large_batches', 'wide_requests', 'fetch_sessions', 'timeouts',
  'dynamic_configs', 'mirror', 'quotas', 'pipeline', 'read_committed', 'remote_reads', 'repeats', 'round_trips',
  'follower_fetch']
  test('api_' + name, executable('test_api_' + name, 'test_' + name + '.c',
    link_with: api_calls_lib, dependencies: [scenario_dep]),
    suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach

test('api_reference', executable('api_reference', 'api_reference.c', dependencies: api_dep),
  args: meson.project_source_root() / 'deploy/docs/api.md', suite: 'unit')

api_direct_lib = static_library('api_direct', 'direct.c', dependencies: [scenario_dep])
foreach name : ['connections', 'store_configs', 'telemetry', 'usage']
  test('api_' + name, executable('test_api_' + name, 'test_' + name + '.c',
    link_with: api_direct_lib, dependencies: [scenario_dep]),
    suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
