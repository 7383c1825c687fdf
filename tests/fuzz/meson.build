# One line per target: fuzz_<name>.c defines LLVMFuzzerTestOneInput, corpus/<name>/ holds its inputs.
# Add yours here; see README.md.
fuzz_targets = {
  'answers': [cli_dep],
  'apply': [cli_dep],
  'aside': [log_dep],
  'backup': [node_dep],
  'batch': [kw_dep],
  'client': [sim_cluster_dep, api_dep],
  'codec': [kw_dep],
  'configs': [meta_dep],
  'dump': [cli_dep],
  'frame': [node_dep],
  'groups': [group_dep],
  'handshake': [kcl_dep],
  'jaas': [ks_dep],
  'http': [http_dep],
  'journal': [log_dep],
  'keystore': [tls_dep, kerb_dep],
  'jwt': [ks_dep],
  'log': [log_dep],
  'metadata': [meta_dep],
  'mirror': [sim_cluster_dep, api_dep],
  'mirror_sync': [sim_cluster_dep, api_dep],
  'otlp': [api_dep],
  'peer': [sim_cluster_dep, api_dep],
  'peer_login': [sim_cluster_dep, api_dep],
  'properties': [srv_dep],
  'recover': [log_dep, sim_dep],
  'restore': [sim_cluster_dep, api_dep],
  'roster': [node_dep],
  's3': [srv_dep],
  'sasl': [ks_dep],
  'formats': [sch_dep],
  'share': [share_dep],
  'schema_records': [reg_dep],
  'start': [sim_cluster_dep, api_dep],
  'stream': [srv_dep],
  'tier': [tier_dep],
  'transactions': [txn_dep],
  'words': [cli_dep],
}

fuzz_parts = {
  'answers': files('answers_backup.c', 'answers_mirror.c', 'answers_world.c'),
  'client': files('client_expect.c', 'client_stage.c', 'client_words.c', 'client_words_admin.c', 'client_words_share_fetch.c',
    'client_words_share_groups.c', 'client_words_streams.c',
    'client_words_quotas.c', 'client_words_txn.c',
    'client_words_consumer.c', 'client_words_protobuf.c'),
  'mirror': files('../unit/node/scripted_source.c'),
  'mirror_sync': files('../unit/node/scripted_source.c'),
  'peer': files('peer_leader.c', 'peer_stage.c'),
}
fuzz_mutations = {'client': '2', 'mirror': '5', 'mirror_sync': '5', 'peer': '2', 'peer_login': '5', 'recover': '5', 'restore': '5', 'start': '2'} # a whole node, a whole log: slow

# The world of `kvorum` commands (answers_world.h).
answers_wrap = []
foreach call : ['getaddrinfo_a', 'gai_error', 'getaddrinfo', 'freeaddrinfo', 'socket', 'connect', 'getsockopt',
    'setsockopt', 'send', 'recv', 'poll', 'close', 'read', 'clock_gettime', 'sigprocmask', 'sigtimedwait']
  answers_wrap += '-Wl,--wrap=' + call
endforeach

fuzz_main = get_option('fuzz') ? [] : files('standalone_main.c')
fuzz_lib = static_library('fuzz', 'input.c', 'mutate.c', fuzz_main, include_directories: root_inc,
  dependencies: [kw_dep, kc_dep])
fuzz_args = get_option('fuzz') ? ['-fsanitize=fuzzer'] : []
foreach name, deps : fuzz_targets
  program = executable('fuzz_' + name, files('fuzz_' + name + '.c'), fuzz_parts.get(name, []),
    link_with: fuzz_lib,
    link_args: fuzz_args + (name == 'answers' ? answers_wrap : []), include_directories: root_inc, dependencies: deps)
  corpus = meson.current_source_dir() / 'corpus' / name
  if get_option('fuzz')
    test('fuzz_' + name, program, args: ['-runs=0', corpus], suite: ['unit', 'fuzz'], timeout: 120)
  else
    test('fuzz_' + name, program, args: ['--mutate', fuzz_mutations.get(name, '20'), corpus], suite: ['unit', 'fuzz'],
      timeout: 120)
  endif
endforeach
