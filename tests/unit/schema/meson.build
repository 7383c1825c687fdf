schema_cases = static_library('schema_cases', 'cases.c', dependencies: [sch_dep, check_dep])
foreach name : ['absent', 'avro', 'json'] + (has_protobuf ? ['protobuf'] : [])
  test('schema_' + name, executable('test_' + name, 'test_' + name + '.c', link_with: schema_cases,
    sources: name == 'absent' and has_protobuf ? protobuf_absent : [],
    dependencies: [sch_dep, check_dep]), suite: 'unit', protocol: 'exitcode', timeout: 120)
endforeach
