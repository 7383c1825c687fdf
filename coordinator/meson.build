subdir('raft')
subdir('metadata')
subdir('common')
subdir('groups')
