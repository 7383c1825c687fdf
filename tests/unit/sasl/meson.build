test('sasl', executable('test_sasl', 'test_sasl.c', dependencies: [ks_dep, check_dep],
  c_args: '-DSIGNED_TOKENS="' + meson.project_source_root() / 'tests/fuzz/corpus/jwt' + '"'),
  suite: 'unit', protocol: 'exitcode')
