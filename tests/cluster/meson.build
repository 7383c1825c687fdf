# The independent judge speaks through librdkafka, as users' programs do.
rdkafka_dep = dependency('rdkafka', required: false)
if rdkafka_dep.found()
  executable('judge', 'judge.c', 'judge_groups.c', include_directories: root_inc,
    dependencies: [rdkafka_dep, threads_dep])
endif
executable('syncer', 'syncer.c', include_directories: root_inc, dependencies: [srv_dep, threads_dep])
executable('core_broker', 'core_broker.c', dependencies: [srv_core_dep, threads_dep])
shared_library('odd_volume', 'odd_volume.c')
