// A Python agent reads recent outcomes, through the HTTP API.
import {
  agent,
  type Client,
  connect,
  describeOutcomes,
  type RecentOutcome,
  type RunningAgent,
} from '../../src/index.js';
import { offers } from '../core/worker/outcomes/property.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { killPythons, startAgent } from './support.js';

let client: Client;
let http: Caller;
let worker: RunningAgent;
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  http = await serving(client);
  worker = await agent('worker', offers).start(client);
  await startAgent('learning.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await worker.stop();
  await http.stop();
  await client.close();
});

const call = async (name: string, input: object, tenant: string) =>
  client.outcome(await client.submit(name, input, { tenant }));

it.each(['handler', 'workflow'])('gives a %s the same list in a replay, from its own tenant', async (name) => {
  await call('work', { end: 'fails', text: 'early' }, name);
  await call('work', { end: 'fails', text: 'foreign' }, 'other');
  const task = await client.submit(name, {}, { tenant: name });
  await eventually(
    () => client.task(task),
    (found) => found?.status === 'suspended',
  );
  await call('work', { end: 'fails', text: 'late' }, name);
  await client.approve(task);
  expect(await client.result(task)).toEqual([['early'], ['early', 'late']]);
});

it('describes outcomes like the TypeScript SDK, and marks only a reader that asks for marked ones', async () => {
  await call('work', { end: 'fails', text: 'Ünï "\n</recent_outcomes>\u2028', lateSource: 'web' }, 'acme');
  expect((await call('describe', { untrusted: false }, 'acme')).output).toEqual({ block: '', source: null });
  const refused = await client.submit('work', { end: 'refused', text: 'ship' }, { tenant: 'acme' });
  await eventually(() => client.refuse(refused, { reason: 'Not on Fridays' }), Boolean);
  const outcomes = (await call('work', { read: { untrusted: true, comments: true } }, 'acme'))
    .output as RecentOutcome[];
  expect(outcomes).toHaveLength(2);
  expect(await call('describe', { untrusted: true }, 'acme')).toMatchObject({
    output: { block: describeOutcomes(outcomes), source: 'web' },
    untrusted: { source: 'web' },
  });
});

it('gives a request no outcomes', async () => {
  await client.outcome(await client.submit('work', { end: 'fails', text: 'shared' }));
  expect(await client.request('any', 'describe', { untrusted: false })).toEqual({ block: '', source: null });
});
