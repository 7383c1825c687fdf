# Unit tests of this room: one executable per module.
foreach name : ['abbreviations', 'apply', 'args', 'cluster', 'data', 'failover', 'group_fetch', 'help', 'names', 'plan', 'plan_directories', 'repair_plan', 'text', 'verdict', 'words', 'net']
  test('cli_' + name, executable('test_cli_' + name, 'test_' + name + '.c',
    dependencies: [cli_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
test('cli_dump', executable('test_cli_dump', 'test_dump.c', link_with: log_world,
  dependencies: [cli_dep, sim_dep, check_dep]), suite: 'unit', protocol: 'exitcode')

test('cli_reference', executable('cli_reference', 'reference.c', dependencies: cli_dep),
  args: meson.project_source_root() / 'deploy/docs/command-reference.md', suite: 'unit')
