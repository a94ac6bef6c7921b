// An agent whose tasks fail once and then wait for a given time, and the client that submits them.
// Its random numbers are fixed, so each task's backoff is known.
const { actor } = require('../actor.cjs');
const { now, percentile } = require('../measure.cjs');
const { agent, capability } = require('../../dist/index.js');
const { Client } = require('../../dist/app/client/client.js');
const { configOf, openPorts } = require('../../dist/app/client/connect.js');
const { Instance } = require('../../dist/app/instance.js');

const DRAWN = 0.999;
const AT_ONCE = 500;
/** The guaranteed accuracy of a backoff (docs/guides/retries.md). */
const SHARE = 0.15;
const SPARE_MS = 100;

let client;
let running;
/** By task: the chosen backoff in ms, when the task was deferred, and when it returned. */
const drawn = new Map();
const waitsSince = new Map();
const back = new Map();
let onChange = () => {};

const stumble = capability('bench-stumble', { breaker: false }).handle((_, { id }) => {
  // An attempt that was reclaimed before it failed has scheduled no retry.
  if (!waitsSince.has(id)) throw Object.assign(new Error('not yet'), { code: 'NOT_YET' });
  back.set(id, now());
  onChange();
  return null;
});

const until = (holds) =>
  new Promise((resolve) => {
    const look = () => {
      if (holds()) resolve();
    };
    onChange = look;
    look();
  });

actor({
  async open(settings) {
    const config = configOf({ settings: { ...settings, MUSTER_LOG_LEVEL: 'silent' } });
    const ports = await openPorts(config, 'stumbler');
    // The agent has an emitter of its own.
    const observe = (emitter) => {
      ports.observe(emitter);
      emitter.on((record) => {
        if (record.event !== 'task.retrying') return;
        waitsSince.set(record.task, now());
        onChange();
      });
    };
    const instance = await Instance.open({ ...ports, observe, random: () => DRAWN }, config, 'stumbler');
    client = new Client(instance, async () => {
      await instance.close();
      await ports.close();
    });
    running = await agent('stumbler', stumble, { concurrency: 200 }).start(client);
  },

  /**
   * Makes `count` tasks fail, with retries due evenly from `firstMs` to `lastMs` from now. Resolves once all are
   * waiting.
   */
  async fill(count, firstMs, lastMs) {
    const began = now();
    for (let n = 0; n < count; n += AT_ONCE) {
      await Promise.all(
        Array.from({ length: Math.min(AT_ONCE, count - n) }, async (_, i) => {
          const dueMs = firstMs + ((lastMs - firstMs) * (n + i)) / count - (now() - began);
          const ms = Math.round(Math.max(1000, dueMs));
          const retry = { max_attempts: 5, base_ms: ms, cap_ms: ms };
          const { id } = await client.submit('bench-stumble', null, { retry });
          drawn.set(id, ms * DRAWN);
        }),
      );
    }
    process.stderr.write(`${count} submitted after ${Math.round(now() - began)} ms\n`);
    await until(() => waitsSince.size === count);
    process.stderr.write(`all of them wait after ${Math.round(now() - began)} ms\n`);
    return { fillMs: now() - began, backAlready: back.size };
  },

  waiting: () => waitsSince.size - back.size,

  /** After all retries have run: the share of waits within the guarantee, and the deviation of the others. */
  async waits() {
    process.stderr.write(`${back.size} of ${waitsSince.size} are back\n`);
    await until(() => back.size === waitsSince.size);
    const off = [...drawn].map(([id, ms]) => ({ ms, off: back.get(id) - waitsSince.get(id) - ms }));
    const within = off.filter((wait) => Math.abs(wait.off) <= SHARE * wait.ms + SPARE_MS);
    const offs = off.map((wait) => wait.off);
    return {
      within: within.length / off.length,
      off_p1_ms: percentile(offs, 0.01),
      off_p50_ms: percentile(offs, 0.5),
      off_p99_ms: percentile(offs, 0.99),
    };
  },

  async close() {
    await running.stop();
    await client.close();
  },
});
