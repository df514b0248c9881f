project(
  'quorate',
  'cpp',
  version: '0.7.0',  # the only place that has this number
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: [
    'buildtype=debugoptimized',
    'warning_level=3',
    'b_staticpic=false',
    # Most of a source's time goes to headers and templates that its neighbours have too, so each library is compiled
    # as one file. The price: names in anonymous namespaces must differ within a module (tests/layers/check_names.py).
    'unity=on',
    'unity_size=200',
  ],
)

fs = import('fs')
cpp = meson.get_compiler('cpp')
oldest_compiler = {'gcc': '16', 'clang': '22'}.get(cpp.get_id(), '0')
if cpp.version().version_compare('<' + oldest_compiler)
  error('Quorate needs GCC 16 or Clang 22, but CXX is @0@ @1@'.format(cpp.get_id(), cpp.version()))
endif
# A flag, because the option cpp_std of Meson 1.0 (Debian 12) ends at C++20. With one dash, Meson would recommend that option.
cpp_standard = '--std=c++23'
# Debian 12's Abseil includes <ciso646>, which has a #warning.
add_project_arguments(cpp_standard, '-Wno-cpp', language: 'cpp')
add_project_arguments(
  cpp.get_supported_arguments('-Wconversion', '-Wshadow', '-Wswitch-enum'),
  language: 'cpp',
)
if cpp.get_id() == 'gcc'
  # False alarms inside InlinedVector once GCC inlines it, and about initializer lists in one arm of `?:`. Clang keeps its own
  # -Wuninitialized and -Wdangling, and the gate builds with both.
  add_project_arguments(
    '-Wno-uninitialized',
    '-Wno-maybe-uninitialized',
    '-Wdangling-pointer=1',
    language: 'cpp',
  )
  # Fewer garbage collections in the compiler: about a fifth less time, for 250 MB more for each job.
  add_project_arguments('--param=ggc-min-heapsize=524288', language: 'cpp')
endif
# Sources that are compiled together are included by their whole path, which is nothing for messages; and GCC takes them
# for headers.
add_project_arguments(
  cpp.get_supported_arguments('-fmacro-prefix-map=' + meson.project_build_root() + '/=', '-Wno-subobject-linkage'),
  language: 'cpp',
)
if get_option('b_sanitize').contains('undefined')
  # The first finding ends the program, whoever runs it; and code that need not go on after one is a fifth smaller.
  add_project_arguments('-fno-sanitize-recover=undefined', language: 'cpp')
endif
if cpp.get_id() == 'clang' and get_option('b_sanitize') != 'none'
  # Do not shorten these builds with `-mllvm -optimize-regalloc=false`: it has miscompiled saturating subtractions, and the
  # cleanup of strings after an exception.
  # A copy, because its path in the build directory is the same in every checkout, which the compiler cache needs.
  configure_file(input: 'tests/ubsan_ignorelist.txt', output: 'ubsan_ignorelist.txt', copy: true)
  add_project_arguments('-fsanitize-ignorelist=ubsan_ignorelist.txt', language: 'cpp')
endif
if get_option('debug') and get_option('optimization') != '0'
  # Enough for stack traces, a fifth less to compile, a third of the size. -Dbuildtype=debug has all of it.
  add_project_arguments('-g1', language: 'cpp')
endif

# A compiler under its own prefix links a libstdc++ that the loader does not find. The programs look for the copy that is installed
# with them, and then in the compiler's directory. Linking it statically would make RocksDB and protobuf load a second one.
compiler_libraries = {}
foreach name : ['libstdc++.so.6', 'libc.so.6']
  found = run_command(cpp.cmd_array(), get_option('cpp_link_args'), '-print-file-name=' + name, check: true)
  compiler_libraries += {name: run_command('realpath', '-e', found.stdout().strip(), check: true).stdout().strip()}
endforeach
libstdcxx = compiler_libraries['libstdc++.so.6']
if fs.parent(libstdcxx) != fs.parent(compiler_libraries['libc.so.6'])
  add_project_link_arguments('-Wl,--enable-new-dtags', '-Wl,-rpath,$ORIGIN/../lib/quorate:' + fs.parent(libstdcxx), language: 'cpp')
  install_data(libstdcxx, rename: 'libstdc++.so.6', install_dir: 'lib/quorate', install_mode: 'rw-r--r--')
endif

# Every include path starts at the root: "engine/raft/log.h".
root_inc = include_directories('.')
version_args = '-DQUORATE_VERSION="@0@"'.format(meson.project_version())

# ---- dependencies: tools/lib/setup.sh lists their Debian packages --------------------------------
absl_deps = []
foreach module : [
  'absl_btree',
  'absl_flat_hash_set',
  'absl_function_ref',
  'absl_hash',
  'absl_inlined_vector',
  'absl_span',
  'absl_status',
  'absl_statusor',
  'absl_strings',
]
  absl_deps += dependency(module, include_type: 'system')
endforeach
threads_dep = dependency('threads')
json_dep = dependency('nlohmann_json', include_type: 'system')
rocksdb_dep = dependency('rocksdb', include_type: 'system')
ssl_dep = dependency('libssl', include_type: 'system')
crypto_dep = dependency('libcrypto', include_type: 'system')
systemd_dep = dependency('libsystemd', include_type: 'system')
gnutls_dep = dependency('gnutls', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', include_type: 'system')
nghttp2_dep = dependency('libnghttp2', include_type: 'system')
protobuf_dep = dependency('protobuf', include_type: 'system')
lua_dep = dependency('lua5.1', include_type: 'system')
lua_headers_dep = lua_dep.partial_dependency(compile_args: true, includes: true)  # net/script links the library
# About a tenth less processor time a write than with the allocator of glibc. Sanitizers bring their own.
malloc_dep = get_option('b_sanitize') == 'none' ? dependency('jemalloc', required: false) : []

# Only tests and benchmarks need these.
gtest_dep = dependency('gtest', include_type: 'system', required: get_option('tests'))
gtest_main_dep = dependency('gtest_main', include_type: 'system', required: get_option('tests'))
rapidcheck_dep = cpp.find_library('rapidcheck', has_headers: 'rapidcheck.h', required: get_option('tests'))
benchmark_dep = dependency('benchmark', include_type: 'system', required: get_option('tests'))

# ---- the modules, each after those that it links -------------------------------------------------
subdir('engine')
subdir('storage')
subdir('net')
subdir('sim')
subdir('tools/cli')
subdir('node')  # Ninja starts jobs in this order, and the first build should end with a short one
subdir('tools/package')
install_subdir('docs', install_dir: doc_dir, strip_directory: true)
if gtest_dep.found() and gtest_main_dep.found() and rapidcheck_dep.found() and benchmark_dep.found()
  subdir('tests')
endif
subdir('tests/bench')  # the package needs its load generator, also without the test libraries
