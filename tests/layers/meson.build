# The architecture as tests: includes, the engine's symbols, and that both tests can fail.
test(
  'layers',
  py,
  args: [files('check_layers.py'), meson.project_source_root()],
  suite: 'layers',
)
test(
  'sources',
  py,
  args: [files('check_sources.py'), meson.project_source_root()],
  suite: 'layers',
)
test('names', py, args: [files('check_names.py'), meson.project_source_root()], suite: 'layers')
test('classes', py, args: [files('check_classes.py'), meson.project_source_root()], suite: 'layers')
test('layers_test', py, args: files('layers_test.py'), suite: 'layers')

# Sanitizers and coverage bring symbols of their own.
if get_option('b_sanitize') == 'none'
  test(
    'engine_symbols',
    py,
    args: [files('check_symbols.py'), engine_lib.full_path(), files('engine_symbols.txt')],
    depends: engine_lib,
    suite: 'layers',
  )
endif
