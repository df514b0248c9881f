// quorate-node: the program. It includes little, because it is compiled on its own.
#include "node/command_line.h"

int main(int argc, char** argv) { return quorate::RunCommandLine({argv + 1, argv + argc}); }
