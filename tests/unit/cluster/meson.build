foreach name : ['room', 'unpack']
  test(name, executable('test_cluster_' + name, 'test_' + name + '.c',
    dependencies: [kc_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
test('guid', executable('test_cluster_guid', 'test_guid.c',
  dependencies: [kc_guid_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
