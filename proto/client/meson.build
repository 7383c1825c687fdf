kcl_lib = static_library('kcl', files('handshake.c', 'keys.c', 'settings.c'),
  include_directories: root_inc, dependencies: [kw_dep, ks_dep], implicit_include_directories: false)
kcl_dep = declare_dependency(link_with: kcl_lib, dependencies: [kw_dep, ks_dep])
