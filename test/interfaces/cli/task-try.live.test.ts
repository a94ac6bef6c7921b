// `muster task try`: a stored task on local code, in both languages.
// As an administrator: the test compares every key of Redis, and no manager may change one meanwhile.
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { agent, capability } from '../../../src/index.js';
import { PACKAGE, pythonPath } from '../../python/support.js';
import { aFolder, root, run } from '../../support/muster-program.js';
import { type World, world } from '../../support/world.js';
import { environmentOf } from './terminal.js';

jest.setTimeout(120_000);

const folder = aFolder();
const TYPESCRIPT = `
  import { capability } from 'muster';
  import { z } from 'zod';
  export const upgrade = capability('upgrade').handle(async (input: unknown, context) => {
    const { found } = await context.dependency('scan', z.object({ found: z.number() }));
    context.log.info('upgrading');
    console.log('not part of the result');
    await context.once('push', () => 1);
    await context.client.submit('announce', {});
    return { input, found, key: context.key, labels: context.labels };
  });
  export const review = capability('review').handle((_, context) => context.dependency('upgrade'));`;
const PYTHON = `
from dataclasses import dataclass
from muster import Agent, SyncContext

agent = Agent("upgrader")

@dataclass
class Scan:
    found: int

@agent.capability
def upgrade(repo: str, context: SyncContext) -> str:
    context.client.submit("announce")
    return context.once("push", lambda: f"{repo}: {context.dependency('scan', Scan).found}")

agent.run()
`;

let w: World;
let redis: Redis;
let stored: Record<string, unknown>;
let brokerCalls = 0;
const broker = createServer((socket) => {
  brokerCalls += 1;
  socket.destroy();
});

async function contents(): Promise<Record<string, unknown>> {
  const keys = await redis.keys('*');
  return Object.fromEntries(
    await Promise.all(keys.map(async (key) => [key, (await redis.dumpBuffer(key)).toString('hex')])),
  );
}

beforeAll(async () => {
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(root, join(folder, 'node_modules/muster'));
  symlinkSync(join(root, 'node_modules/zod'), join(folder, 'node_modules/zod'));
  writeFileSync(join(folder, 'agent.mts'), TYPESCRIPT);
  writeFileSync(join(folder, 'agent.py'), PYTHON);
  await once(broker.listen(0, '127.0.0.1'), 'listening');

  w = await world();
  const scan = capability('scan').handle(() => ({ found: 2 }));
  const upgrade = capability('upgrade').handle(() => {
    throw Object.assign(new Error('an old bug'), { retryable: false });
  });
  const none = capability('none').handle((_, { skip }) => skip('up to date'));
  const review = capability('review').handle(() => 'fine');
  const old = await agent('old', [scan, upgrade, none, review]).start(w.client);
  await w.client.run({
    id: 'night',
    labels: { team: 'web' },
    tasks: [
      { key: 'scan', capability: 'scan' },
      { key: 'upgrade', capability: 'upgrade', parameters: { repo: 'shop' }, after: ['scan'] },
      { key: 'review', capability: 'review', after: ['upgrade'], onFailure: 'continue' },
      { key: 'pr', capability: 'upgrade', after: ['scan', 'upgrade'] },
      { key: 'none', capability: 'none' },
      { key: 'needless', capability: 'upgrade', after: ['none'] },
      { key: 'held', capability: 'unoffered' },
      { key: 'blocked', capability: 'review', after: ['held'] },
    ],
  });
  await Promise.all(['night.review', 'night.needless'].map((id) => w.client.outcome(id)));
  await old.stop();
  await w.client.close();
  redis = new Redis(String(w.settings.REDIS_URL));
  stored = await contents();
});
afterAll(async () => {
  redis.disconnect();
  broker.close();
  await w.close();
});

afterEach(async () => {
  const now = await contents();
  const changed = Object.keys({ ...stored, ...now }).filter((key) => now[key] !== stored[key]);
  expect(changed).toEqual([]);
  expect(brokerCalls).toBe(0);
});

async function tryTask(...words: string[]) {
  const AMQP_URL = `amqp://127.0.0.1:${(broker.address() as AddressInfo).port}`;
  const environment = { ...environmentOf(w), AMQP_URL, PYTHONPATH: join(PACKAGE, 'src') } as Record<string, string>;
  const { ended, out, err } = run(folder, [join(root, 'bin/muster.cjs'), 'task', 'try', ...words], environment);
  return { code: await ended, out: out(), err: err() };
}

it('runs a dead task on new code, with its input and the results of its dependencies', async () => {
  const { code, out } = await tryTask('night.upgrade', 'agent.mts', '--json');
  expect({ code, ...JSON.parse(out) }).toMatchObject({
    code: 0,
    id: 'night.upgrade',
    status: 'completed',
    result: { input: { repo: 'shop' }, found: 2, key: 'upgrade', labels: { team: 'web' } },
    logs: [{ message: 'upgrading' }],
  });
});

it('runs a Python file', async () => {
  const tried = await tryTask('night.upgrade', 'agent.py', '--python', await pythonPath());
  expect(tried).toMatchObject({ code: 0, out: expect.stringMatching(/result +"shop: 2"/) });
});

it.each([
  ['night.review', 1, /NO_DEPENDENCY_RESULT.*'upgrade': it is dead.*an old bug/],
  ['night.pr', 2, /would not run, because its dependency 'upgrade' is dead.*Replay, skip or complete/],
  ['night.needless', 2, /would not run, because its dependency 'none' was skipped/],
  ['night.scan', 2, /does not offer 'scan'.*review and upgrade/],
  ['night.blocked', 2, /depends on 'held', whose outcome is not stored/],
  ['night', 2, /it names a run/],
  ['nothing', 3, /No task or run 'nothing' is stored/],
])('explains why %s does not complete', async (id, expected, message) => {
  const { code, out, err } = await tryTask(id, 'agent.mts');
  expect([code, (out + err).replace(/\s+/g, ' ')]).toEqual([expected, expect.stringMatching(message)]);
});
