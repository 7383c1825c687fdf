# Optimising Check's macros takes longer than running the tests. The code under test is optimised.
check_dep = declare_dependency(dependencies: dependency('check'), compile_args: '-O0',
  link_with: static_library('mark_point', 'unit/mark_point.c'), link_args: '-Wl,--wrap=_mark_point')

subdir('sim')
subdir('unit')
subdir('golden')
subdir('fuzz')
subdir('transcript')
subdir('crash')
subdir('cluster')
subdir('chaos')
subdir('overload')
subdir('server')
subdir('bench')
subdir('registry')
# The tables of what is shown where name what is there.
test('evidence', python, args: [files('evidence.py'), meson.project_source_root()], suite: 'unit')
