// Sessions of agents and of callers with API keys.

import { keysFor } from '../../../../src/app/catalog.js';
import { systemClock, systemNames } from '../../../../src/base/time/clock.js';
import { ApiKeys } from '../../../../src/core/access/api-keys.js';
import { openAccess } from '../../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../../src/core/access/redis-store.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../../core/virtual-world.js';
import { type Caller, serving } from '../../../support/http.js';

let w: VirtualWorld;
let http: Caller | undefined;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(async () => {
  await http?.stop();
  http = undefined;
  await w.close();
});

const ROOT = '/api/v1/collaboration/sessions';
const seen = { category: 'observation', content: 'p99 doubled', confidence: 0.8 } as const;

it('takes the author from the API key, not from the request body', async () => {
  const store = new RedisKeyStore(w.redis, keysFor(w.prefix));
  const { config, ports } = w.client.instance;
  const desk = new ApiKeys({ store, journal: ports.journal, clock: systemClock, names: systemNames, actor: 'desk' });
  const { key } = await desk.create({ role: 'agent', label: 'bob', agent: 'bob', capabilities: ['*'] });
  const person = await desk.create({ role: 'operator', label: 'eve' });
  w.followRealTime();
  http = await serving(w.client, { authenticator: openAccess(config, store, systemClock, false) });
  const as = (secret: string) => (what: string, body?: object) =>
    http!.ask(what, { ...(body && { body }), headers: { authorization: `Bearer ${secret}` } });
  const [bob, eve] = [as(key), as(person.key)];
  expect(await bob(`PUT ${ROOT}/s`, { topic: 'Slow checkout' })).toMatchObject({ status: 200 });
  expect(await bob(`POST ${ROOT}/s/findings`, { ...seen, by: 'ann' })).toMatchObject({ status: 422 });
  expect(await bob(`POST ${ROOT}/s/findings`, seen)).toMatchObject({ status: 200, body: { id: '1' } });
  const action = { type: 'modify', target: 'checkout' };
  expect((await bob(`POST ${ROOT}/s/actions`, action)).body).toMatchObject({ by: 'bob', status: 'proposed' });
  expect(await bob(`POST ${ROOT}/s/actions/1/approve`)).toMatchObject({ status: 403 });
  expect((await eve(`POST ${ROOT}/s/actions/1/approve`)).body).toMatchObject({
    status: 'approved',
    decided_by: `key:${person.record.id}`,
  });
  const { body } = await bob(`GET ${ROOT}/s/findings?limit=1`);
  expect(body).toMatchObject({ items: [{ id: '1', by: 'bob' }], next: '1' });
  expect((await eve(`GET /api/v1/journal?action=session.approve`)).body.items).toMatchObject([{ object: 's/1' }]);
});

it('releases the claim of an agent that has left before the claim expires', async () => {
  const session = await w.client.sessions.start('s');
  const ask = capability('ask').handle(async (_, { client }) => (await client.sessions.join('s')).claim('errors'));
  const ann = await w.join('ann', ask);
  expect(await w.client.result(await w.client.submit('ask', {}))).toBe(true);
  expect(await session.claim('errors')).toBe(false);
  await ann.stop();
  expect(await session.claim('errors')).toBe(true);
});
