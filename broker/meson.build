subdir('node')
subdir('api')
subdir('features')
subdir('tls')
subdir('kerberos')
subdir('server')
subdir('schema')
subdir('admin')
subdir('cli')
subdir('http')

# Only main.c knows the commit, so that a new one recompiles one file. A build outside a clone takes
# it from the variable KVORUM_COMMIT.
commit_header = vcs_tag(input: 'commit.h.in', output: 'commit.h', fallback: 'unknown',
  command: ['sh', '-c', 'printenv KVORUM_COMMIT | grep . || git rev-parse --short=8 HEAD 2>/dev/null'])

kvorum_exe = executable('kvorum', 'main.c', commit_header,
  install: true, pie: hardened or get_option('b_pie'),
  c_args: '-DKVORUM_VERSION="' + meson.project_version() + '"',
  include_directories: root_inc, dependencies: [srv_dep, cli_dep, http_dep],
  implicit_include_directories: false)

if meson.can_run_host_binaries()
  data = get_option('datadir')
  foreach file : [['kvorum.1', ['man'], get_option('mandir') / 'man1'],
                  ['kvorum.bash', ['completion', 'bash'], data / 'bash-completion/completions'],
                  ['_kvorum', ['completion', 'zsh'], data / 'zsh/site-functions'],
                  ['kvorum.fish', ['completion', 'fish'], data / 'fish/vendor_completions.d']]
    custom_target(output: file[0], command: [kvorum_exe, file[1]], capture: true,
      install: true, install_dir: file[2])
  endforeach
endif
