// An operator who repairs a mistaken backlog.
const { actor } = require('../actor.cjs');
const { now } = require('../measure.cjs');
const { connect } = require('../../dist/index.js');

const WINDOW = 500;
const REPAIRS = {
  'run-now': ({ backlog }) => backlog.runNow({ capability: 'bench-mistake' }),
  move: ({ backlog }) => backlog.move({ capability: 'bench-mistake' }, 'bench-moved'),
  cancel: ({ backlog }) => backlog.cancel({ capability: 'bench-moved' }),
};
let client;

actor({
  async open(settings) {
    client = await connect({ settings });
  },

  async fill(count) {
    const submit = () => client.submit('bench-mistake', {}, { delayMs: 86_400_000 });
    for (let done = 0; done < count; done += WINDOW) await Promise.all(Array.from({ length: WINDOW }, submit));
  },

  /** Resolves to the duration in seconds. */
  async repair(name, count) {
    const began = now();
    const { changed } = await REPAIRS[name](client);
    if (changed !== count) throw new Error(`${name} changed ${changed} of ${count} tasks.`);
    return (now() - began) / 1000;
  },

  close: () => client.close(),
});
