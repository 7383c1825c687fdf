# Unit tests of this room: one executable per module.
foreach name : ['batch', 'codec', 'rewrite']
  test(name, executable('test_kafka_' + name, 'test_' + name + '.c',
    dependencies: [kw_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach

test('workarounds_reference', executable('workarounds_reference', 'workarounds_reference.c', dependencies: kw_dep),
  args: 'deploy/docs/client-workarounds.md', workdir: meson.project_source_root(), suite: 'unit')
