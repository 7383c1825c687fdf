executable('crowd', 'crowd.c', include_directories: root_inc)
shared_library('failing_malloc', 'failing_malloc.c')
