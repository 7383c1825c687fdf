node_restore_sources = files(
  'download.c',
  'drive.c',
  'ends.c',
  'groups.c',
  'inherited.c',
  'latest.c',
  'plan.c',
  'replicas.c',
  'request.c',
  'restore.c',
  'status.c',
  'topic.c',
)
