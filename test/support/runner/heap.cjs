// Simulated fleets create many short-lived objects. A larger young generation saves 8% of their CPU time.
const HEAP_FLAGS = ['--min-semi-space-size=32', '--max-semi-space-size=64'];

/** The programs that tests fork keep Node's defaults, because some tests measure their memory. */
function hideHeapFlags() {
  process.execArgv = process.execArgv.filter((flag) => !HEAP_FLAGS.includes(flag));
}

module.exports = { HEAP_FLAGS, hideHeapFlags };
