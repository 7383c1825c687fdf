# Every state a power cut may leave of small runs, met by the product's own start code.
crash_lib = static_library('crash', 'crash_images.c', 'crash_trace.c', 'crash_walk.c', 'store.c',
  c_args: '-O1', # these loops run for every disk
  link_with: log_world, dependencies: [log_dep, sim_dep, check_dep])
foreach name : ['journal', 'log', 'rot']
  test('crash_' + name, executable('test_crash_' + name, 'test_' + name + '.c',
    link_with: [crash_lib, log_world], dependencies: [log_dep, sim_dep, check_dep]),
    suite: 'crash', timeout: 900)
endforeach
test('crash_quorum', executable('test_crash_quorum', 'test_quorum.c',
  link_with: crash_lib, dependencies: [sim_cluster_dep, check_dep]), suite: 'crash', timeout: 900)
