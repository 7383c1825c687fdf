protoc_c = find_program('protoc-c', 'protoc') # protobuf-c 1.5 may have only its plug-in for protoc
kc_proto_sources = []
# One line per .proto file; the header is proto/cluster/NAME.pb-c.h in the build folder.
foreach name : ['backup', 'backup_index', 'backup_record',
                'clients', 'directory', 'election', 'log_repair', 'metadata', 'mirror', 'mirror_reverse', 'mirror_sync', 'passwords', 'peer', 'registry', 'restore', 'restore_state', 'scrub', 'status', 'trash', 'unread']
  kc_proto_sources += custom_target(name + '_pb_c',
    input: name + '.proto',
    output: [name + '.pb-c.c', name + '.pb-c.h'],
    command: [protoc_c, '--c_out=@BUILD_ROOT@', '--proto_path=@SOURCE_ROOT@',
              'proto/cluster/' + name + '.proto'])
endforeach
# Generated code is kept apart: it is not ours to keep free of warnings.
kc_proto_lib = static_library('kc_proto', kc_proto_sources,
  c_args: ['-w'], override_options: rarely_run, include_directories: root_inc, dependencies: [protobuf_c_dep],
  implicit_include_directories: false)
kc_header_files = []
foreach target : kc_proto_sources
  kc_header_files += target[1]
endforeach
kc_lib = static_library('kc', files('mirror_verdict.c', 'private_api.c', 'reversal.c', 'room.c', 'unpack.c'), kc_header_files,
  include_directories: root_inc, dependencies: [kb_dep, protobuf_c_dep],
  implicit_include_directories: false)
kc_dep = declare_dependency(link_with: [kc_lib, kc_proto_lib], include_directories: root_inc,
  sources: kc_header_files, dependencies: [kb_dep, protobuf_c_dep])

# Apart, so that only its users link these two libraries.
kc_guid_deps = [kc_dep, jansson_dep, crypto_dep]
kc_guid_lib = static_library('kc_guid', files('guid.c'),
  include_directories: root_inc, dependencies: kc_guid_deps, implicit_include_directories: false)
kc_guid_dep = declare_dependency(link_with: kc_guid_lib, dependencies: kc_guid_deps)
