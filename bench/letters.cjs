// `node bench/letters.cjs [--letters N] [--kinds K] [--burst N]`: dead-letter benchmarks on a private broker and Redis.
// Measures grouping, listing, filtering and replaying 10,000 dead letters of 12 kinds. Then 5,000 tasks die
// simultaneously, and it measures the time until the last dead letter can be found, and a scan of their queue. Prints
// one JSON line per figure. Needs `npm run build`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: delay } = require('node:timers/promises');
const { parseArgs } = require('node:util');
const { agent, capability, connect, serve } = require('../dist/index.js');
const { DeadLetters } = require('../dist/modules/dead-letters/dead-letters.js');
const { startServices } = require('../dist/interfaces/local/services.js');

const { values: flags } = parseArgs({
  options: {
    letters: { type: 'string', default: '10000' },
    kinds: { type: 'string', default: '12' },
    burst: { type: 'string', default: '5000' },
  },
});
const LETTERS = Number(flags.letters);
const KINDS = Number(flags.kinds);
const BURST = Number(flags.burst);

const WORDS = [
  'disk',
  'lock',
  'branch',
  'login',
  'quota',
  'parser',
  'proxy',
  'schema',
  'socket',
  'token',
  'index',
  'cache',
];
/** The same kind of failure with varying ids, numbers, paths, addresses and quoted strings. */
function failure(kind, n) {
  const word = `${WORDS[kind % WORDS.length]}${'x'.repeat(Math.floor(kind / WORDS.length))}`;
  const text = `the ${word} of order ${n} failed at /srv/${n}/data-${n}.bin for "customer ${n}" after ${n % 900} ms on 10.0.0.${n % 250}:80`;
  return Object.assign(new Error(text), { code: `${word.toUpperCase()}_FAILED`, retryable: false });
}

const say = (figure, more) => process.stdout.write(`${JSON.stringify({ figure, ...more })}\n`);
async function timed(figure, act, about = () => ({})) {
  const began = performance.now();
  const result = await act();
  const ms = performance.now() - began;
  say(figure, { ms: Math.round(ms), ...about(result, ms) });
  return result;
}

/** Tasks of an unoffered capability with one deadline, so that all die simultaneously. */
async function burst(client, desk) {
  const { letters, bus } = client.instance.ports;
  const queue = 'bench.dlq.nobody';
  // Longer than it takes to submit them.
  const deadlineAt = new Date(Date.now() + 10_000 + BURST * 2);
  for (let n = 0; n < BURST; n += 500)
    await Promise.all(
      Array.from({ length: Math.min(500, BURST - n) }, (_, i) => client.submit('nobody', { n: n + i }, { deadlineAt })),
    );
  const before = await letters.count();
  await delay(Math.max(0, deadlineAt - Date.now()));
  await timed(
    'burst, from the deadline to the last letter',
    async () => {
      while ((await letters.count()) < before + BURST) await delay(50);
    },
    (_, ms) => ({ letters: BURST, per_s: Math.round((BURST * 1000) / ms) }),
  );
  await timed(
    'burst, one look through the queues',
    () => desk.rebuild(),
    (swept) => swept[queue],
  );
  const { messages } = await bus.inspect(queue);
  if (messages !== BURST) throw new Error(`${messages} messages for ${BURST} letters`);
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory, log: (line) => process.stderr.write(`${line}\n`) });
  const settings = {
    AMQP_URL: services.amqpUrl,
    REDIS_URL: services.redisUrl,
    MUSTER_PREFIX: 'bench',
    MUSTER_LOG_LEVEL: 'silent',
  };
  try {
    const manager = await serve({ settings });
    let healthy = false;
    // No breaker may open, since it would keep the tasks from dying.
    const work = capability('work', { breaker: false }).handle(({ kind, n }) => {
      if (!healthy) throw failure(kind, n);
      return n;
    });
    const worker = await agent('worker', work, { concurrency: 64, version: '1.0.0' }).start(
      await connect({ settings }),
    );
    const client = await connect({ settings });
    const { letters } = client.instance.ports;
    await timed('died and indexed', async () => {
      for (let n = 0; n < LETTERS; n += 500) {
        const some = Array.from({ length: Math.min(500, LETTERS - n) }, (_, i) => n + i);
        await Promise.all(some.map((i) => client.submit('work', { kind: i % KINDS, n: i })));
        process.stderr.write(`${n + some.length} submitted\n`);
      }
      for (let kept = 0; kept < LETTERS;) {
        await delay(1000);
        kept = await letters.count();
        process.stderr.write(`${kept} letters kept\n`);
      }
    });
    const desk = await DeadLetters.of(client.instance, 'bench');
    for (let round = 0; round < 3; round++) {
      await timed(
        'groups',
        () => desk.groups({}),
        (groups) => ({ groups: groups.length }),
      );
      await timed(
        'list',
        () => desk.select({}),
        (found) => ({ letters: found.length }),
      );
      const filter = { capability: 'work', text: 'disk', since: Date.now() - 3_600_000, attempts: 1, agent: 'worker' };
      await timed(
        'filter',
        () => desk.select(filter),
        (found) => ({ letters: found.length }),
      );
    }
    await timed(
      'dry run',
      () => desk.plan({ filter: {} }),
      (plan, ms) => ({ letters: plan.length, per_s: Math.round((plan.length * 1000) / ms) }),
    );
    healthy = true;
    let cleared;
    const began = performance.now();
    const onProgress = ({ step }) => {
      if (step === 'clearing') cleared ??= performance.now() - began;
    };
    await timed(
      'replay',
      () => desk.replay({ filter: {}, onProgress }),
      (report, ms) => ({
        redriven: report.redriven,
        per_s: Math.round((report.redriven * 1000) / (cleared ?? ms)),
        clearing_ms: Math.round(ms - (cleared ?? ms)),
        left: report.left,
      }),
    );
    await worker.stop();
    if (BURST > 0) await burst(client, desk);
    await client.close();
    await manager.stop();
  } finally {
    await services.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
