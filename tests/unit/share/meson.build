test('share_state', executable('test_share_state', 'test_state.c',
  dependencies: [share_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('share_delivery', executable('test_share_delivery', 'test_delivery.c', 'queue.c',
  '../transactions/producer.c', dependencies: [scenario_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
test('share_delay', executable('test_share_delay', 'test_delay.c', 'queue.c',
  '../transactions/producer.c', dependencies: [scenario_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
test('share_changes', executable('test_share_changes', 'test_changes.c', 'queue.c',
  '../transactions/producer.c', dependencies: [scenario_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
test('share_dead_letter', executable('test_share_dead_letter', 'test_dead_letter.c',
  dependencies: [share_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
