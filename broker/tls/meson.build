tls_deps = [kb_dep, crypto_dep, dependency('libssl', version: '>=3.0'), dependency('libpcre2-8'),
  libevent_dep, dependency('libevent_extra'), dependency('libevent_openssl')]
tls_lib = static_library('ktls',
  files('certificate.c', 'context.c', 'fetch.c', 'jks.c', 'pem.c', 'principal.c', 'store.c'),
  include_directories: root_inc, dependencies: tls_deps,
  implicit_include_directories: false)
tls_dep = declare_dependency(link_with: tls_lib, include_directories: root_inc,
  dependencies: tls_deps)
