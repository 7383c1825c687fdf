meta_toy_lib = static_library('meta_toy', 'toy.c', dependencies: [meta_dep, check_dep])
meta_toy_dep = declare_dependency(link_with: meta_toy_lib, dependencies: [meta_dep, check_dep])
foreach name : ['acls', 'alter', 'backup', 'brokers', 'config_levels', 'configs', 'defaults', 'deletion', 'directories', 'elections', 'image', 'last_leader', 'links', 'mirror', 'policy', 'query', 'random', 'reassign', 'recover', 'restore', 'reverse', 'schema_ids', 'scram', 'survey', 'tier', 'topics', 'trash']
  test('metadata_' + name, executable('test_metadata_' + name, 'test_' + name + '.c',
    dependencies: [meta_toy_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
# Linking every object of the core shows that none needs a feature.
test('metadata_extension', executable('test_metadata_extension', 'test_extension.c', link_whole: meta_core_lib,
  dependencies: [meta_core_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
