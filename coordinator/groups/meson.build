group_lib = static_library('group', files(
    'describe.c',
    'effects.c',
    'expire.c',
    'heap.c',
    'image.c',
    'join.c',
    'member.c',
    'offset_table.c',
    'offsets.c',
    'rebalance.c',
    'records.c',
    'shard.c',
    'subscription.c',
    'sync.c',
  ),
  include_directories: root_inc, dependencies: [coord_common_dep])
group_dep = declare_dependency(link_with: group_lib, include_directories: root_inc,
  dependencies: [coord_common_dep])
