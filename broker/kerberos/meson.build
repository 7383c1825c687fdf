# library.c loads MIT Kerberos at run time, so only its headers are needed here.
krb5_headers_dep = dependency('mit-krb5-gssapi', 'krb5-gssapi', version: '>=1.18').partial_dependency(
  compile_args: true, includes: true)
kerb_lib = static_library('kerb',
  files('acceptor.c', 'configuration.c', 'initiator.c', 'library.c', 'rules.c'),
  include_directories: root_inc, dependencies: [ks_dep, tls_dep, krb5_headers_dep],
  implicit_include_directories: false, override_options: rarely_run)
kerb_dep = declare_dependency(link_with: kerb_lib, include_directories: root_inc,
  dependencies: [ks_dep, tls_dep])
