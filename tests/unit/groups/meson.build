# The toy caller of a shard is shared with the transcripts.
groups_toy_lib = static_library('groups_toy', 'toy.c', dependencies: [group_dep])
groups_toy_dep = declare_dependency(link_with: groups_toy_lib, dependencies: [group_dep])
foreach name : ['memory', 'changed_time', 'mirrored', 'random', 'rules', 'share', 'transactions']
  test('groups_' + name, executable('test_groups_' + name, 'test_' + name + '.c',
    dependencies: [groups_toy_dep, check_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
foreach name : ['assignors', 'consumer', 'migration']
  test('groups_' + name, executable('test_groups_' + name, 'test_' + name + '.c', 'consumer_toy.c',
    dependencies: [groups_toy_dep, check_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
foreach name : ['streams', 'topology']
  test('groups_' + name, executable('test_groups_' + name, 'test_' + name + '.c', 'consumer_toy.c',
    'streams_toy.c', dependencies: [groups_toy_dep, check_dep]),
    suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
