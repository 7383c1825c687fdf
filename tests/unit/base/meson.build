sanitized = get_option('b_sanitize') == 'address,undefined' ? ['sanitizers'] : []
foreach name : ['base', 'bytes', 'crc32c', 'flow', 'map', 'regex', 'siphash'] + sanitized
  test(name, executable('test_base_' + name, 'test_' + name + '.c',
    dependencies: [kb_dep, check_dep]), suite: 'unit', protocol: 'exitcode')
endforeach
