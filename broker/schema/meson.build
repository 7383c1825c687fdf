protobuf_dep = dependency('protobuf', version: '>=3.19')
# Every broker would load and relocate the whole shared library, although only the admin command and
# query processes use it. Some distributions have no archive, and later versions need Abseil's too.
protobuf_archive = meson.get_compiler('cpp').find_library('protobuf', static: true, required: false)
if protobuf_archive.found() and protobuf_dep.version().version_compare('<4')
  protobuf_dep = [protobuf_dep.partial_dependency(compile_args: true), protobuf_archive]
endif
sch_deps = [kb_dep, jansson_dep, crypto_dep, dependency('libpcre2-8'), cc.find_library('m')]
sch_lib = static_library('sch',
  files('schema.c', 'values.c', 'walk.c',
    'avro/compare.c', 'avro/decimal.c', 'avro/decode.c', 'avro/encode.c', 'avro/parse.c', 'avro/print.c',
    'json/compare.c', 'json/keywords.c', 'json/parse.c', 'json/validate.c',
    'protobuf/builtin.cc', 'protobuf/compare.cc', 'protobuf/decode.cc', 'protobuf/encode.cc', 'protobuf/parse.cc',
    'protobuf/print.cc', 'protobuf/well_known.cc'),
  cpp_args: ['-Wno-pedantic', '-fpermissive', '-w'], # bytes.h is written in C
  include_directories: root_inc, dependencies: [sch_deps, protobuf_dep],
  implicit_include_directories: false)
sch_dep = declare_dependency(link_with: sch_lib, include_directories: root_inc,
  dependencies: [kb_dep, jansson_dep])
