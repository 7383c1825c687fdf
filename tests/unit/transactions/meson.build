test('transactions_shard', executable('test_transactions_shard', 'test_shard.c',
  dependencies: [txn_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
test('transactions_brokers', executable('test_transactions_brokers', 'test_brokers.c', 'producer.c', dependencies: [scenario_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
