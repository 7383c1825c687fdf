foreach name : ['handshake', 'settings']
  test('client_' + name, executable('test_' + name, 'test_' + name + '.c', dependencies: [kcl_dep, check_dep]),
    suite: 'unit', protocol: 'exitcode')
endforeach
