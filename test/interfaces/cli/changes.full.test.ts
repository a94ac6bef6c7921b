// The journal records what an action changed: old and new values, but no payload.
import { capability } from '../../../src/core/worker/capability.js';
import { clearLimit, setLimit } from '../../../src/interfaces/operations/limits.js';
import { type Operation, perform } from '../../../src/interfaces/operations/operation.js';
import { pauseQueue } from '../../../src/interfaces/operations/queues.js';
import { drainAgent } from '../../../src/interfaces/operations/registry.js';
import { addSchedule, pauseSchedule, runSchedule } from '../../../src/interfaces/operations/schedules.js';
import { type World, world } from '../../support/world.js';
import { environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
beforeAll(async () => {
  w = await world();
  await w.join(
    'ann',
    capability('mill').handle(() => 'flour'),
  );
});
afterAll(() => w.close());

const last = async () => (await w.client.instance.ports.journal.read({ limit: 1 }))[0];

const nightly = { name: 'nightly', every_ms: 3_600_000, task: { capability: 'mill', parameters: { password: 'x' } } };
const [mill, ann, named] = [{ capability: 'mill' }, { agent_id: 'ann' }, { name: 'nightly' }];
it.each<[string, Operation, object, object | undefined]>([
  ['limit.set', setLimit, { key: 'model', concurrency: 5 }, { after: { concurrency: 5 } }],
  [
    'limit.set',
    setLimit,
    { key: 'model', concurrency: 7, rate: '9/min' },
    { before: { concurrency: 5 }, after: { concurrency: 7, rate: '9/min' } },
  ],
  ['limit.set', setLimit, { key: 'model', concurrency: 7, rate: '9/min' }, undefined],
  ['limit.clear', clearLimit, { key: 'model' }, { before: { concurrency: 7, rate: '9/min' } }],
  ['queue.pause', pauseQueue, mill, { before: { paused: false }, after: { paused: true } }],
  ['agent.drain', drainAgent, ann, { before: { draining: false }, after: { draining: true } }],
  [
    'schedule.add',
    addSchedule,
    nightly,
    { after: { every_ms: 3_600_000, capability: 'mill', input: expect.stringMatching(/^[\w-]{22}$/), paused: false } },
  ],
  ['schedule.pause', pauseSchedule, named, { before: { paused: false }, after: { paused: true } }],
  ['schedule.run', runSchedule, named, { before: {}, after: { last_task: expect.stringMatching(/^nightly-hand-/) } }],
])('%s', async (action, operation, given, details) => {
  await perform(operation, { client: w.client, actor: 'eve', idempotencyKey: 'once' }, given as never);
  const entry = await last();
  expect(entry).toMatchObject({ actor: 'eve', action, outcome: 'done' });
  expect(entry?.details).toEqual(details);
});

it('records CLI changes to a breaker and a task, and prints them readably', async () => {
  const env = environmentOf(w);
  await muster(['breaker', 'open', 'bank', '--reason', 'maintenance', '--for', '10m'], env);
  const opened = { state: 'open', try_at: expect.stringMatching(/^\d{4}-/) };
  expect((await last())?.details).toEqual({ before: { state: 'closed' }, after: opened });
  const { id } = await w.client.submit('nobody', {}, { requiresApproval: true });
  await json(['task', 'cancel', id], env);
  expect((await last())?.details).toEqual({ before: { status: 'blocked' }, after: { status: 'cancelled' } });
  const { out } = await muster(['journal'], env);
  expect(out).toContain('concurrency 5 -> 7, rate - -> 9/min');
  expect(out).toMatch(/bank +done +state closed -> open, try_at - -> \d{4}-.* +maintenance\n/);
});
