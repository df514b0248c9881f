# The stories stand beside the test; UPDATE_GOLDEN=1 writes them anew.
test(
  'golden_test',
  executable(
    'golden_test',
    'golden_test.cc',
    cpp_args: '-DGOLDEN_DIR="' + meson.current_source_dir() + '"',
    dependencies: [engine_dep, gtest_dep, gtest_main_dep],
    override_options: test_options,
  ),
  suite: 'golden',
)
