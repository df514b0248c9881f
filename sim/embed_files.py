#!/usr/bin/env python3
"""Writes the definition of EmbeddedFile (sim/cli/embedded_files.h).

usage: embed_files.py OUTPUT FILE...
"""
import pathlib
import sys


def main(output: str, *files: str) -> None:
    text = '#include "sim/cli/embedded_files.h"\n\n'
    text += 'std::optional<std::string_view> quorate::sim::EmbeddedFile(std::string_view name) {\n'
    for path in map(pathlib.Path, files):
        data = path.read_bytes()
        literal = ''.join(f'\\{byte:o}' for byte in data)
        text += f'  if (name == "{path.name}") return std::string_view("{literal}", {len(data)});\n'
    pathlib.Path(output).write_text(text + '  return std::nullopt;\n}\n', encoding='ascii')


if __name__ == '__main__':
    main(*sys.argv[1:])
