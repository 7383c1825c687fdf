executable('limit', 'limit.c', dependencies: [kb_dep, threads_dep])
