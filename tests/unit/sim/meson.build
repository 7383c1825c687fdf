foreach name : ['bucket', 'disk', 'env', 'kind', 'net']
  test('sim_' + name, executable('test_sim_' + name, 'test_' + name + '.c',
    dependencies: [sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
foreach name : ['history', 'clients', 'checks', 'group_check', 'group_offsets', 'admin_check',
    'cluster_check', 'wire_check', 'audit_check', 'epoch_check', 'peer_check', 'replica_check', 'recovery_check', 'start_check',
    'compact_check', 'share_check', 'txn_check', 'mirror_check', 'tier_check', 'directory_check']
  test('sim_' + name, executable('test_sim_' + name, 'test_' + name + '.c',
    dependencies: [sim_clients_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
test('sim_impostor', executable('test_sim_impostor', 'test_impostor.c', dependencies: [sim_cluster_dep, check_dep]),
  suite: 'unit', protocol: 'exitcode')
