api_lib = static_library('api', files('admin.c', 'api_versions.c', 'describe.c', 'fetch.c', 'fetch_session.c', 'find_coordinator.c',
  'group_admin.c', 'group_offsets.c', 'groups.c', 'initial_topics.c', 'leader_wait.c', 'list_offsets.c', 'log_dirs.c', 'metadata.c', 'produce.c', 'producer_id.c', 'quorum.c', 'records.c', 'settle.c', 'status.c', 'table.c', 'util.c'),
  include_directories: root_inc, dependencies: [node_dep])
api_dep = declare_dependency(link_with: api_lib, include_directories: root_inc,
  dependencies: [node_dep])
