rep_lib = static_library('rep', files('acks.c', 'follower.c', 'image.c', 'isr.c', 'leader.c', 'purge.c',
    'read.c', 'replica.c'),
  include_directories: root_inc, dependencies: [log_dep],
  implicit_include_directories: false, override_options: often_run)
rep_dep = declare_dependency(link_with: rep_lib, include_directories: root_inc,
  dependencies: [log_dep])
