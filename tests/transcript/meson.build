# One test per driver: it plays all stories of its folder. Regenerate with --rewrite.
raft_stories = run_command('sh', '-c', 'cd "$1" && printf "%s\n" raft/*.txt', 'sh',
  meson.current_source_dir(), check: true).stdout().strip().split('\n')
test('raft_transcripts', executable('raft_transcript', 'raft_transcript.c', 'transcript.c',
  dependencies: [raft_toy_dep]), args: files(raft_stories), suite: 'unit')
group_stories = run_command('sh', '-c', 'cd "$1" && printf "%s\n" groups/*.txt', 'sh',
  meson.current_source_dir(), check: true).stdout().strip().split('\n')
test('groups_transcripts', executable('groups_transcript', 'groups_transcript.c', 'transcript.c',
  dependencies: [groups_toy_dep]), args: files(group_stories), suite: 'unit')
