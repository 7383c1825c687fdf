# Unit tests of this room: one executable per module.
foreach name : ['broker', 'bucket_s3', 'config', 'config_bucket', 'config_container', 'config_local', 'config_setups',
                'config_values', 'copy', 'env_dial', 'env_frames', 'env_lanes', 'env_memory', 'env_ranges', 'kerberos_rules',
                'env_threads', 'pace', 'process', 'tls']
  program = executable('test_server_' + name, 'test_' + name + '.c', dependencies: [srv_dep, check_dep])
  test(name, program, suite: 'unit', protocol: 'exitcode')
  if name in ['env_dial', 'env_frames', 'env_memory', 'env_ranges']
    test(name + '_threads', program, env: ['KVORUM_TEST_THREADS=4'], suite: 'unit', protocol: 'exitcode')
  endif
endforeach
test('bucket', executable('test_server_bucket', 'test_bucket.c', dependencies: [srv_dep, check_dep]),
  suite: 'unit', protocol: 'exitcode', timeout: 120)
test('transport', executable('test_server_transport', 'test_transport.c',
  dependencies: [srv_dep, check_dep, dependency('libssl')]), suite: 'unit', protocol: 'exitcode')

executable('bucket_choice', 'bucket_choice.c', dependencies: srv_dep)
test('config_reference', executable('config_reference', 'config_reference.c', dependencies: srv_dep),
  args: meson.project_source_root() / 'deploy/docs/configuration.md', suite: 'unit')
