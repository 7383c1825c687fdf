meta_toy_lib = static_library('meta_toy', 'toy.c', dependencies: [meta_dep, check_dep])
meta_toy_dep = declare_dependency(link_with: meta_toy_lib, dependencies: [meta_dep, check_dep])
foreach name : ['acls', 'alter', 'backup', 'brokers', 'configs', 'defaults', 'directories', 'elections', 'image', 'mirror', 'policy', 'query', 'random', 'reassign', 'recover', 'restore', 'reverse', 'schema_ids', 'scram', 'survey', 'tier', 'topics', 'trash']
  test('metadata_' + name, executable('test_metadata_' + name, 'test_' + name + '.c',
    dependencies: [meta_toy_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
