project('kvorum', 'c', 'cpp',
  version: '0.11.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  # gnu2x is C23 under the name that Debian 12's Meson knows.
  default_options: ['c_std=gnu2x', 'warning_level=3', 'buildtype=debugoptimized',
                    'b_ndebug=false', 'b_pch=false', 'cpp_eh=none'])

if host_machine.endian() != 'little' or host_machine.system() != 'linux'
  error('kvorum runs on little-endian Linux')
endif

# Only the users of RE2 and libprotobuf are C++, but that makes the C++ compiler link the programs.
languages = ['c', 'cpp']
cc = meson.get_compiler('c')
# The packaged cross compilers for arm64 are older than the native ones.
oldest = {'gcc': meson.is_cross_build() ? '14' : '16', 'clang': '22'}.get(cc.get_id(), '0')
assert(cc.version().version_compare('>=' + oldest),
  'Kvorum needs @0@ @1@ or later. To install GCC 16 and use it, run: export CC=gcc CXX=g++ PATH=$(deploy/tools):$PATH'.format(cc.get_id(), oldest))
add_project_arguments(cc.get_supported_arguments([
  '-D_GNU_SOURCE', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla',
  '-Wpointer-arith', '-Wwrite-strings', '-Wformat=2', '-Wno-format-nonliteral', '-Wundef',
  '-Wimplicit-fallthrough', '-Wno-unused-parameter', '-Wno-missing-field-initializers',
  '-Wno-pedantic', '-fno-strict-aliasing', '-fno-omit-frame-pointer',
  '-DHASH_FUNCTION=HASH_FNV', # uthash's default does not build without warnings under clang
]), language: 'c')
add_project_arguments('-std=gnu++23', language: 'cpp') # Debian 12's Meson has no cpp_std for it
if get_option('b_sanitize') != 'none'
  # The checks they insert make gcc see null formats that cannot be.
  add_project_arguments(cc.get_supported_arguments(['-Wno-format-truncation',
    '-Wno-format-overflow']), language: 'c')
endif
if get_option('b_sanitize').contains('undefined')
  # Left alone it prints a line and goes on, and the test passes.
  add_project_arguments('-fno-sanitize-recover=undefined', language: languages)
endif
if get_option('fuzz')
  assert(meson.get_compiler('cpp').get_id() == 'clang', 'fuzzing needs CC=clang-22 CXX=clang++-22')
  add_project_arguments('-fsanitize=fuzzer-no-link',
    '-fsanitize-coverage-ignorelist=' + meson.project_source_root() / 'tests/fuzz/not-covered.txt',
    language: languages)
  add_project_link_arguments('-fsanitize=fuzzer-no-link', language: languages)
endif
if get_option('line_counts')
  # A program writes its counts only if LLVM_PROFILE_FILE is set.
  add_project_arguments('-fprofile-instr-generate=/dev/null', '-fcoverage-mapping',
    '-fprofile-list=' + meson.project_source_root() / 'tests/not-counted.txt', language: languages)
  # Without relocations and a build id, the large test programs link and start sooner.
  add_project_link_arguments('-fprofile-instr-generate', '-no-pie', '-Wl,--build-id=none', language: languages)
  if get_option('fuzz')
    # This build also runs all unit tests, which these hooks would slow down.
    add_project_arguments('-fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth', language: languages)
  endif
endif
# Under sanitizers, optimising pays only for the libraries in which the tests spend their time.
often_run = get_option('line_counts') ? ['optimization=1'] : []
# Code that rarely runs, or that only calls other libraries, gains nothing from -O2, which takes half as long again to compile.
rarely_run = get_option('optimization') == '2' ? ['optimization=1'] : []
if cc.get_id() == 'gcc' and host_machine.cpu_family() == 'x86_64'
  # This pass takes a tenth of the compiler's time, and these processors order instructions themselves.
  add_project_arguments('-fno-schedule-insns2', language: languages)
endif
if get_option('mutants')
  add_project_arguments('-DKB_MUTANTS', language: 'c')
endif
# Release builds are hardened. Builds with tests are not, because tests intercept libc calls that
# _FORTIFY_SOURCE would rename.
hardened = not get_option('tests') and get_option('optimization') not in ['0', 'plain']
if hardened
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', '-Wno-error=unused-result',
    cc.get_supported_arguments('-fstack-protector-strong', '-fstack-clash-protection',
      '-fcf-protection', '-mbranch-protection=standard'), language: languages)
  add_project_link_arguments('-Wl,-z,relro,-z,now,-z,noexecstack', language: languages)
endif
if cc.get_linker_id() == 'ld.mold'
  # ninja already uses every processor. With --no-fork, the time of a link counts as the build's.
  add_project_link_arguments('-Wl,--no-threads,--no-fork', language: languages)
endif

python = find_program('python3', version: '>=3.15')
root_inc = include_directories('.')
threads_dep = dependency('threads')
if not cc.has_function('getaddrinfo_a') # before glibc 2.34
  add_project_dependencies(cc.find_library('anl'), language: languages)
endif
crypto_dep = dependency('libcrypto', version: '>=3.0')
libevent_dep = dependency('libevent_core', version: '>=2.1')
protobuf_c_dep = dependency('libprotobuf-c')
zstd_dep = dependency('libzstd')
lz4_dep = dependency('liblz4')
zlib_dep = dependency('zlib')
snappy_dep = cc.find_library('snappy')
jansson_dep = dependency('jansson', version: '>=2.14')
smartcols_dep = dependency('smartcols')
yaml_dep = dependency('yaml-0.1')

# The builds for tests set b_pch. Meson demands a folder in each c_pch path, so some begin with "..".
subdir('proto')
subdir('replication')
subdir('coordinator')
subdir('broker')
if get_option('tests')
  subdir('tests')
endif
