share_lib = static_library('share', files(
    'acknowledge.c',
    'acquire.c',
    'dead_letter.c',
    'partition.c',
    'shard.c',
    'snapshot.c',
  ),
  include_directories: root_inc, dependencies: [coord_common_dep],
  implicit_include_directories: false)
share_dep = declare_dependency(link_with: share_lib, include_directories: root_inc,
  dependencies: [coord_common_dep])
