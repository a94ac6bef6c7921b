// Sessions in the CLI, and their cost in Redis.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startServices } from '../../../../src/interfaces/local/services.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

const seen = { category: 'observation', content: 'p99 doubled', confidence: 0.8 } as const;

it('can be followed and changed from the CLI', async () => {
  const env = environmentOf(w);
  const run = async (...words: string[]) => {
    const { code, document, err } = await json(['session', ...words], env);
    expect([words, code, err]).toEqual([words, 0, '']);
    return document;
  };
  await run('start', 's', '--topic', 'Slow checkout', '--context', '{"service":"checkout"}');
  expect(await run('claim', 's', '--question', 'errors by route')).toMatchObject({ granted: true });
  const found = ['--content', 'p99 doubled', '--confidence', '0.8', '--evidence', '{"source":"grafana"}'];
  expect(await run('post', 's', '--category', 'observation', ...found)).toEqual({ id: '1' });
  expect(await run('findings', 's')).toMatchObject({ items: [{ evidence: [{ source: 'grafana' }] }] });
  await run('complete', 's', '--outcome', 'an index was missing', '--right', '1');
  expect(await run('list')).toMatchObject({ items: [{ id: 's', state: 'completed' }] });
});

it('item 10,000 costs no more than item 100', async () => {
  const server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-sessions-')), rabbitmq: false });
  const own = await world({ redisUrl: server.redisUrl! });
  try {
    const session = await own.client.sessions.start('s');
    // Redis logs the last 1000 commands with their durations in µs.
    await own.redis.config('SET', 'slowlog-log-slower-than', '0');
    await own.redis.config('SET', 'slowlog-max-len', '1000');
    const post = async (from: number, to: number) => {
      for (let i = from; i < to; i += 100)
        await Promise.all(
          Array.from({ length: 100 }, (_, n) => session.post({ ...seen, content: `finding ${i + n}` })),
        );
      const last = (await own.redis.slowlog('GET', 1000)) as [id: number, at: number, us: number, command: string[]][];
      const scripts = last.filter(([, , , [command]]) => command!.toLowerCase() === 'evalsha').map(([, , us]) => us);
      return scripts.sort((a, b) => a - b)[Math.floor(scripts.length / 2)]!;
    };
    const early = await post(0, 1000);
    const late = await post(1000, 10_000);
    // The median stays below this even on a busy machine. Reading all findings each time would take a hundred times as
    // long.
    expect(late).toBeLessThan(early * 10);
    expect(await own.client.instance.ports.sessions.findings('s', { after: 9990, limit: 100 })).toHaveLength(10);
  } finally {
    await own.close();
    await server.stop();
  }
}, 120_000);

it('shows a person the pending decisions', async () => {
  const session = await w.client.sessions.start('slow', { topic: 'Slow checkout', focus: 'errors' });
  await session.claim('errors');
  await session.post({ category: 'hypothesis', content: 'an index is missing', confidence: 0.5 });
  await session.propose({ type: 'modify', target: 'database', parameters: { index: 'payments' } });
  const { code, out } = await muster(['session', 'show', 'slow'], environmentOf(w));
  expect(code).toBe(0);
  expect(out).toMatch(/^findings +1, with a confidence of 0.50$/m);
  expect(out).toMatch(/^1 +hypothesis +\S+ +0.5 +0 +an index is missing$/m);
  expect(out).toMatch(/^1 +proposed .*\{"index":"payments"\}$/m);
  expect(out).toContain('To approve it: muster session approve slow 1');
});
