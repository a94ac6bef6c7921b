// An agent from the build whose handler blocks the event loop until a byte arrives on stdin. It prints each input.
const { readSync, writeSync } = require('node:fs');
const { agent, capability } = require('../../dist/index.js');

const job = capability('job').handle((input) => {
  writeSync(1, `${input}\n`);
  if (input === 'freeze') readSync(0, Buffer.alloc(1));
  if (input === 'compute') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
  return 'frozen';
});
void agent('frozen', job, { concurrency: 8 }).start();
