// Preloaded with --require to make a program's stderr look like a terminal.
process.stderr.isTTY = true;
