# The messages are generated from schema/*.kw (notation: SCHEMA.md).
kw_schemas = [
  'add_offsets_to_txn', 'add_partitions_to_txn', 'add_raft_voter', 'alter_client_quotas',
  'alter_configs', 'alter_partition_reassignments', 'alter_replica_log_dirs',
  'alter_share_group_offsets', 'alter_user_scram_credentials', 'api_versions',
  'consumer_group_describe', 'consumer_group_heartbeat', 'consumer_group_records',
  'consumer_protocol', 'create_acls', 'create_delegation_token',
  'create_partitions', 'create_topics', 'delete_acls', 'delete_groups', 'delete_records',
  'delete_share_group_offsets', 'delete_topics', 'describe_acls', 'describe_client_quotas',
  'describe_cluster', 'describe_configs', 'describe_delegation_token', 'describe_groups',
  'describe_log_dirs', 'describe_producers', 'describe_quorum', 'describe_share_group_offsets',
  'describe_topic_partitions', 'describe_transactions', 'describe_user_scram_credentials',
  'elect_leaders', 'end_txn', 'expire_delegation_token', 'fetch', 'find_coordinator',
  'get_telemetry_subscriptions', 'group_records', 'heartbeat', 'push_telemetry',
  'incremental_alter_configs', 'init_producer_id', 'join_group', 'leave_group',
  'list_config_resources', 'list_groups', 'list_offsets', 'list_partition_reassignments',
  'list_transactions', 'metadata', 'offset_commit', 'offset_delete', 'offset_fetch',
  'offset_for_leader_epoch', 'produce', 'remove_raft_voter', 'renew_delegation_token',
  'sasl_authenticate', 'sasl_handshake',
  'share_acknowledge', 'share_fetch', 'share_group_describe', 'share_group_heartbeat',
  'share_group_records', 'streams_group_describe', 'streams_group_heartbeat',
  'streams_group_records', 'sync_group',
  'transaction_records', 'txn_offset_commit', 'unregister_broker', 'unregister_controller',
  'update_features', 'write_txn_markers',
]
kw_schema_files = []
foreach name : kw_schemas
  kw_schema_files += files('schema' / name + '.kw')
endforeach
kw_generated = custom_target('kw_messages',
  output: ['messages.h', 'api_table.c', 'messages.c'], input: kw_schema_files,
  command: [python, files('generate.py'), '@OUTDIR@', '@INPUT@'],
  depend_files: files('kw_schema.py', 'kw_table.py'))

kw_messages_lib = static_library('kw_messages', kw_generated, include_directories: root_inc,
  implicit_include_directories: false, override_options: rarely_run)
kw_lib = static_library('kw',
  files('acl.c', 'acl_host.c', 'batch.c', 'batch_build.c', 'batch_check.c', 'batch_rewrite.c',
    'call.c', 'codec_read.c', 'codec_write.c', 'compress.c',
    'decompress.c', 'dump.c', 'error.c', 'header.c', 'names.c', 'record_source.c', 'records.c',
    'workarounds.c'),
  kw_generated[0], link_with: kw_messages_lib,
  include_directories: root_inc, dependencies: [kb_dep, zstd_dep, lz4_dep, zlib_dep, snappy_dep],
  implicit_include_directories: false)
kw_dep = declare_dependency(link_with: kw_lib, sources: kw_generated[0],
  include_directories: root_inc,
  dependencies: [kb_dep, zstd_dep, lz4_dep, zlib_dep, snappy_dep])
