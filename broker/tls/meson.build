# curl.c loads libcurl at run time, so only its headers are needed here.
curl_headers_dep = dependency('libcurl', version: '>=7.62').partial_dependency(compile_args: true,
  includes: true)
tls_deps = [kb_dep, crypto_dep, dependency('libssl', version: '>=3.0'), dependency('libpcre2-8'),
  threads_dep, cc.find_library('dl', required: false)]
tls_lib = static_library('ktls',
  files('authority.c', 'certificate.c', 'chain.c', 'context.c', 'curl.c', 'fetch.c', 'java_regex.c', 'jks.c',
    'jvm.c', 'letter_case.c', 'pattern.c', 'pem.c', 'pkcs12.c', 'principal.c', 'store.c', 'trial.c',
    'trust.c'),
  include_directories: root_inc, dependencies: [tls_deps, curl_headers_dep],
  implicit_include_directories: false, override_options: rarely_run)
tls_dep = declare_dependency(link_with: tls_lib, include_directories: root_inc,
  dependencies: tls_deps)
