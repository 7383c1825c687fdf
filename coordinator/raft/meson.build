raft_lib = static_library('raft', files('core.c', 'election.c', 'feed.c', 'follower.c',
  'inspect.c', 'leader.c', 'terms.c', 'voters.c'),
  include_directories: root_inc, dependencies: [kb_dep],
  implicit_include_directories: false, override_options: often_run)
raft_dep = declare_dependency(link_with: raft_lib, include_directories: root_inc,
  dependencies: [kb_dep])
