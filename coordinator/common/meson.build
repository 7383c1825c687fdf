coord_common_lib = static_library('coord_common', files('clock.c', 'effects.c', 'partition.c'),
  include_directories: root_inc, dependencies: [kw_dep],
  implicit_include_directories: false)
coord_common_dep = declare_dependency(link_with: coord_common_lib, include_directories: root_inc,
  dependencies: [kw_dep])
