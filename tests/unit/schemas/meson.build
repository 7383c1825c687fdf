test('schemas_shard', executable('test_schemas_shard', 'test_shard.c',
  dependencies: [reg_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
