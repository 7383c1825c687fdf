test('http', executable('test_http', 'test_http.c', dependencies: [http_dep, check_dep]),
  suite: 'unit', protocol: 'exitcode')
