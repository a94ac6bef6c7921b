// A handler that ignores its signal keeps its locks for as long as it runs.
import { type Context, capability, workflow } from 'muster';
import { delay, offer, outcome, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();
beforeEach(() => void jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined));

const WRITE_MS = 100_000;
const retry = { max_attempts: 1 };
let log: string[];
beforeEach(() => {
  log = [];
});

async function write(): Promise<void> {
  log.push('begins');
  await delay(WRITE_MS);
  log.push('ends');
}

const next = capability('next').handle(() => log.push('next'));
const HOLDERS = {
  declared: [capability('write').handle(write), { locks: ['db:main'] }],
  taken: [capability('write').handle((_, context: Context) => context.lock('db:main', write)), {}],
  section: [workflow('write', (_, flow) => flow.context.lock('db:main', () => flow.step('write', write))), {}],
} as const;

describe.each(Object.entries(HOLDERS))('a %s lock', (_, [holder, options]) => {
  it.each(['timeout', 'cancellation'])('lasts beyond a %s', async (end) => {
    await offer(holder, next);
    const id = await start('write', {}, { ...options, retry, ...(end === 'timeout' && { timeoutMs: 10_000 }) });
    const waiter = await start('next', {}, { locks: ['db:main'] });
    if (end === 'cancellation') await world.until(world.client.cancel(id));
    await result(waiter);
    expect(log).toEqual(['begins', 'ends', 'next']);
  });
});

it.each(['timeout', 'cancellation'])(
  'after a %s, the handler is reported, and an operator can free it',
  async (end) => {
    await offer(HOLDERS.declared[0], next);
    const id = await start('write', {}, { locks: ['db:main'], retry, ...(end === 'timeout' && { timeoutMs: 1000 }) });
    const waiter = await start('next', {}, { locks: ['db:main'] });
    if (end === 'cancellation') await world.until(world.client.cancel(id));
    await world.advance(35_000);
    expect(world.warnings).toEqual([expect.stringContaining(`muster lock free --task ${id}`)]);
    await world.until(world.client.locks.free({ task: id }, { reason: 'stuck' }));
    await result(waiter);
    expect(log).toEqual(['begins', 'next']);
    expect((await outcome(id)).status).toBe(end === 'timeout' ? 'dead' : 'cancelled');
    await world.advance(WRITE_MS);
  },
);

it('does not suggest freeing the locks of a handler that has only an order key', async () => {
  await offer(capability('write').handle(() => delay(60_000)));
  await start('write', {}, { orderKey: 'db', retry, timeoutMs: 1000 });
  await world.advance(70_000);
  expect(world.warnings).toEqual([expect.stringMatching(/stop its agent\W*$/)]);
});
