reg_lib = static_library('reg', files('commands.c', 'find.c', 'json_text.c', 'records.c', 'state.c'),
  include_directories: root_inc, dependencies: [coord_common_dep, kc_dep, kc_guid_dep, jansson_dep],
  implicit_include_directories: false, override_options: rarely_run)
reg_dep = declare_dependency(link_with: reg_lib, include_directories: root_inc,
  dependencies: [coord_common_dep, kc_dep, kc_guid_dep, jansson_dep])
