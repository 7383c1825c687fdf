subdir('node')
subdir('api')
subdir('tls')
subdir('server')
subdir('cli')
subdir('http')

kvorum_exe = executable('kvorum', 'main.c', install: true, pie: hardened or get_option('b_pie'),
  c_args: '-DKVORUM_VERSION="' + meson.project_version() + '"',
  include_directories: root_inc, dependencies: [srv_dep, cli_dep, http_dep])
