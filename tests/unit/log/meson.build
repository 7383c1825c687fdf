# Unit tests of this room: one executable per module.
foreach name : ['producers', 'compact_plan', 'saturation']
  test('log_' + name, executable('test_log_' + name, 'test_' + name + '.c',
    dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
test('log_dir', executable('test_log_dir', 'test_dir.c', 'dir_life.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_dir_version', executable('test_log_dir_version', 'test_dir_version.c', 'dir_life.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_trash', executable('test_log_trash', 'test_trash.c', 'dir_life.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
log_world = static_library('log_world', 'log_world.c', dependencies: [log_dep, sim_dep, check_dep])
foreach name : ['create', 'cut', 'cut_delta', 'epochs', 'full', 'index', 'large', 'log', 'proof', 'queue', 'recover', 'replace', 'replace_live', 'savepoint', 'scrub', 'settings', 'side_files', 'skip', 'time', 'trim', 'transactions']
  test('log_' + name, executable('test_log_' + name, 'test_' + name + '.c',
    link_with: log_world, dependencies: [log_dep, sim_dep, check_dep]),
    suite: 'unit', protocol: 'exitcode')
endforeach
test('log_offsets', executable('test_log_offsets', 'test_offsets.c', 'dir_life.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_compact', executable('test_log_compact', 'test_compact.c', 'compact_kit.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_compact_markers', executable('test_log_compact_markers', 'test_compact_markers.c', 'compact_kit.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_compact_steps', executable('test_log_compact_steps', 'test_compact_steps.c', 'compact_kit.c',
  dependencies: [log_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('log_owner', executable('test_log_owner', 'test_owner.c',
  dependencies: [log_dep, srv_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
foreach name : ['ranges', 'install', 'loss']
  test('log_' + name, executable('test_log_' + name, 'test_' + name + '.c', 'range_kit.c',
    link_with: log_world, dependencies: [log_dep, sim_dep, check_dep]),
    suite: 'unit', protocol: 'exitcode')
endforeach
mirror_kit = static_library('mirror_kit', 'mirror_kit.c', dependencies: [log_dep, check_dep])
test('log_mirror', executable('test_log_mirror', 'test_mirror.c',
  link_with: [log_world, mirror_kit], dependencies: [log_dep, sim_dep, check_dep]),
  suite: 'unit', protocol: 'exitcode')
