ks_lib = static_library('ks',
  files('client.c', 'jaas.c', 'jwks.c', 'jwt.c', 'mechanism.c', 'roles.c', 'scram.c', 'server.c',
    'text.c'),
  include_directories: root_inc, dependencies: [kb_dep, crypto_dep, jansson_dep],
  implicit_include_directories: false, override_options: rarely_run)
ks_dep = declare_dependency(link_with: ks_lib, include_directories: root_inc,
  dependencies: [kb_dep, crypto_dep, jansson_dep])
