// Preloaded with --require to make a program's stdin and stderr look like a terminal.
process.stdin.isTTY = true;
process.stderr.isTTY = true;
