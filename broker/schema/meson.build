# Version 22 changed the parser's interface. Debian 12 and 13 have 3.21.
protobuf_dep = dependency('protobuf', version: ['>=3.19', '<3.22'])
# Every broker would load and relocate the whole shared library, although only the admin command and
# query processes use it. Some distributions have no archive.
protobuf_archive = meson.get_compiler('cpp').find_library('protobuf', static: true, required: false)
if protobuf_archive.found()
  protobuf_dep = [protobuf_dep.partial_dependency(compile_args: true), protobuf_archive]
endif
sch_deps = [kb_dep, jansson_dep, crypto_dep, dependency('libpcre2-8'), cc.find_library('m')]
sch_lib = static_library('sch',
  files('schema.c', 'values.c', 'walk.c',
    'avro/compare.c', 'avro/decimal.c', 'avro/decode.c', 'avro/encode.c', 'avro/parse.c', 'avro/print.c',
    'json/compare.c', 'json/keywords.c', 'json/parse.c', 'json/validate.c',
    'protobuf/builtin.cc', 'protobuf/compare.cc', 'protobuf/decode.cc', 'protobuf/encode.cc', 'protobuf/parse.cc',
    'protobuf/dialect.cc', 'protobuf/print.cc', 'protobuf/well_known.cc'),
  cpp_args: ['-Wno-pedantic'], # bytes.h has compound literals
  include_directories: root_inc, dependencies: [sch_deps, protobuf_dep],
  implicit_include_directories: false)
sch_dep = declare_dependency(link_with: sch_lib, include_directories: root_inc,
  dependencies: [kb_dep, jansson_dep])
