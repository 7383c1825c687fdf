# Unit tests of this room: one executable per subject, over one toy log and node.
replica_toy = static_library('replica_toy', 'toy.c', dependencies: [rep_dep, check_dep])
foreach name : ['acks', 'bugs', 'follower', 'isr', 'leader', 'read', 'roles', 'tiered']
  test('replica_' + name, executable('test_replica_' + name, 'test_' + name + '.c', link_with: replica_toy,
    dependencies: [rep_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
test('replica_model', executable('test_replica_model', ['test_model.c', 'model.c',
  'model_controller.c', 'model_check.c'], link_with: replica_toy, dependencies: [rep_dep, check_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
