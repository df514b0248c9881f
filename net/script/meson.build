# Lua and cjson are linked from Debian's static archives, with a few of their symbols bound to code in this directory.
objcopy = find_program('objcopy')
lua_archives = []
foreach name, edits : {
  'lua5.1': ['--localize-symbol=luaS_newlstr'],  # string_table.cc
  'lua5.1-cjson': [  # libraries.cc
    '--redefine-sym=malloc=QuorateJsonMalloc',
    '--redefine-sym=realloc=QuorateJsonRealloc',
    '--redefine-sym=free=QuorateJsonFree',
  ],
  'lua5.1-bitop': [],
}
  lua_archives += custom_target(
    input: lua_dep.get_variable('libdir') / 'lib' + name + '.a',
    output: 'libquorate_' + name + '.a',
    command: [objcopy, edits, '@INPUT@', '@OUTPUT@'],
  )
endforeach

script_lib = static_library(
  'quorate_script',
  'binary_msgpack.cc',
  'binary_struct.cc',
  'budget.cc',
  'heap.cc',
  'interpreter.cc',
  'libraries.cc',
  'patterns.cc',
  'redis_library.cc',
  'replies.cc',
  'sandbox.cc',
  'string_table.cc',
  'watchdog.cc',
  link_with: lua_archives,
  dependencies: [engine_dep, net_dep, crypto_dep, lua_headers_dep],
)
