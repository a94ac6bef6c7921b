// Invariant: a message to the direct exchange is a task for the agent that its routing key names. Whatever happens to
// that agent, the task completes there once, and no other agent sees it. Runs on virtual time.

import { sleep } from '../../../src/base/time/clock.js';
import { agent, capability } from '../../../src/index.js';
import { httpAgentsOf } from '../../../src/interfaces/http-agents/agents.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { startAmqpAgent } from '../../support/amqp-agent.js';
import { seedOr } from '../../support/seeds.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const FAILURE = { code: 'JAMMED', message: 'The paper is jammed.' };

/** Resolves to whether the attempt succeeds. */
type Work = (id: string, attempt: number) => Promise<boolean>;
type Start = (id: string, work: Work) => Promise<{ stop(): Promise<void> }>;

let world: ManualWorld;
let desk: DeadLetters;
beforeEach(async () => {
  world = await ManualWorld.open();
  desk = await DeadLetters.of(world.client.instance, 'operator');
});
afterEach(() => world.close());

const withSdk: Start = (id, work) => {
  const print = capability('print', { breaker: false }).handle(async (_, context) => {
    if (!(await work(context.id, context.attempt))) throw new Error(FAILURE.message);
  });
  return agent(id, print, { concurrency: 1 }).start(world.client);
};

const overHttp: Start = async (id, work) => {
  const agents = httpAgentsOf(world.client.instance);
  const { instance } = await agents.register({ agent_id: id, agent_name: id, capabilities: [{ name: 'print' }] });
  const stopping = new AbortController();
  const serve = async () => {
    while (!stopping.signal.aborted) {
      const { tasks } = await agents.claim(id, { instance, max: 1, waitMs: 10_000, holding: [] }, stopping.signal);
      for (const { id: task, attempt, token } of tasks) {
        const named = { agent: id, instance, task, token };
        await ((await work(task, attempt))
          ? agents.complete(named, null)
          : agents.fail(named, FAILURE, { retryable: true }));
      }
    }
    await agents.leave(id, instance);
  };
  const served = serve();
  const stop = () => {
    stopping.abort();
    return served;
  };
  return { stop };
};

const overAmqp = (id: string, work: Work) =>
  startAmqpAgent({
    bus: world.client.instance.ports.bus,
    clock: world.clock,
    prefix: 'muster',
    id,
    capability: { name: 'print' },
    work: async (task) => ((await work(task.id, task.attempt)) ? {} : { error: FAILURE }),
  });

const AGENTS: Record<string, Start> = {
  'an SDK agent': withSdk,
  'an HTTP agent': overHttp,
  'a bus-only agent': overAmqp,
};

function publish(key: string, id: string, fields: object = {}): Promise<void> {
  const body = Buffer.from(JSON.stringify({ capability: 'print', ...fields }));
  const { bus } = world.client.instance.ports;
  return world.until(bus.publish({ exchange: 'muster.agent', routingKey: key, messageId: id, body }));
}

const outcomeOf = (id: string) => world.until(world.client.outcome(id), 2 * MINUTE_MS);
const deadLetters = () => world.until(desk.plan({ filter: {} }));
const succeed: Work = async () => true;

/** What happens around the publication. A number is a time that passes. */
const STORIES: Record<string, readonly ('publish' | 'stop' | 'start' | number)[]> = {
  'is running': ['publish'],
  'restarts with a full inbox': ['publish', 100, 'stop', 20_000, 'start'],
  'has just left': ['stop', 'publish', 2000, 'start'],
  'has lost its inbox': ['stop', MINUTE_MS, 'publish', 5000, 'start'],
  'returns after its inbox has expired the messages': ['publish', 100, 'stop', 6 * MINUTE_MS, 'start'],
};
const FIELDS = [
  {},
  { assigned_to: 'ann' },
  { delay_ms: 3000 },
  { priority: 'P0', budget: { usd: 1 } },
  { order_key: 'tray', tenant: 'acme' },
  { route: 'least-connections' },
  { locks: ['tray:1'] },
];
const HISTORIES = ['new', 'retried', 'replayed'] as const;

const combinations = Object.keys(AGENTS)
  .flatMap((kind) => Object.keys(STORIES).flatMap((story) => HISTORIES.map((history) => ({ kind, story, history }))))
  .map((one, i) => ({ ...one, fields: FIELDS[(i + seedOr(0)) % FIELDS.length]! }));

it.each(combinations)(
  '$history tasks with $fields run only on $kind that $story',
  async ({ kind, story, history, fields }) => {
    const ids = ['a', 'b', 'c'];
    const attempts: string[] = [];
    const workOf =
      (name: string): Work =>
      async (id, attempt) => {
        attempts.push(`${name} ${id}`);
        await sleep(world.clock, 500);
        return history === 'new' || id !== 'b' || attempt > 1;
      };
    const start = () => world.until(AGENTS[kind]!('ann', workOf('ann')));
    const bob = await world.until(withSdk('bob', workOf('bob')));
    let ann = await start();
    const retry = { max_attempts: history === 'replayed' ? 1 : 2 };
    for (const step of STORIES[story]!) {
      if (step === 'publish') for (const id of ids) await publish('ann', id, { ...fields, retry });
      else if (step === 'stop') await world.until(ann.stop());
      else if (step === 'start') ann = await start();
      else await world.advance(step);
    }
    await world.advance(3000);
    if (history === 'replayed') {
      expect(await outcomeOf('b')).toMatchObject({ status: 'dead' });
      await world.advance(1000);
      expect(await world.until(desk.replay({ filter: {} }))).toMatchObject({ redriven: 1 });
    }
    for (const id of ids) expect(await outcomeOf(id)).toMatchObject({ status: 'completed' });
    await world.advance(5000);

    expect(attempts.sort()).toEqual(['ann a', 'ann b', ...(history === 'new' ? [] : ['ann b']), 'ann c']);
    expect(await deadLetters()).toEqual([]);
    await world.until(Promise.all([ann.stop(), bob.stop()]));
  },
);

it('the task of a crashed agent waits for that agent', async () => {
  const bob = await world.until(withSdk('bob', succeed));
  const crashing = await world.until(overAmqp('ann', () => new Promise(() => undefined)));
  await publish('ann', 'a');
  await world.advance(1000);
  await world.until(crashing.kill());
  await world.advance(3 * MINUTE_MS);
  const ann = await world.until(withSdk('ann', succeed));
  expect(await outcomeOf('a')).toMatchObject({ status: 'completed', attempt: 2, agent: expect.stringMatching(/^ann/) });
  await world.until(Promise.all([ann.stop(), bob.stop()]));
});

describe('an address', () => {
  const visit = async (id: string) => world.until((await world.until(withSdk(id, succeed))).stop());

  it('accepts tasks for a day after its agent has left, without a queue', async () => {
    await visit('ann');
    await world.advance(23.9 * HOUR_MS);
    expect(await world.client.instance.ports.bus.inspect('muster.inbox.ann')).toBeUndefined();
    await publish('ann', 'in-time');
    await world.advance(0.3 * HOUR_MS);
    await expect(publish('ann', 'too-late')).rejects.toMatchObject({ code: 'UNROUTABLE' });
    expect(await world.client.task('in-time')).toMatchObject({ status: 'dispatched', assigned_to: 'ann' });
  });

  it('counts that day from the latest departure', async () => {
    await visit('ann');
    await world.advance(20 * HOUR_MS);
    await visit('ann');
    await world.advance(20 * HOUR_MS);
    await expect(publish('ann', 'a')).resolves.toBeUndefined();
  });

  it.each([
    ['names another agent', 'second', { assigned_to: 'bob' }, /published to the agent 'ann', but is assigned to 'bob'/],
    ['has the id of a task for another agent', 'first', {}, /'first'/],
  ])('dead-letters a message that %s', async (_, id, fields, message) => {
    await visit('ann');
    await visit('bob');
    await world.advance(MINUTE_MS);
    await publish('bob', 'first');
    await world.advance(100);
    await publish('ann', id, fields);
    await world.advance(1000);
    expect(await deadLetters()).toMatchObject([{ letter: { error: { message: expect.stringMatching(message) } } }]);
  });

  it('yields to the agent that a replay names', async () => {
    const agents = await world.until(Promise.all([withSdk('ann', succeed), withSdk('bob', succeed)]));
    await publish('ann', 'a', { assigned_to: 'bob', budget: { usd: 2 } });
    await world.advance(1000);
    await world.until(desk.replay({ filter: {}, to: { agent: 'bob' } }));
    expect(await outcomeOf('a')).toMatchObject({ status: 'completed', agent: expect.stringMatching(/^bob/) });
    expect(await world.client.instance.ports.budgets.find('a')).toMatchObject({ limits: { usd: 2 } });
    await world.until(Promise.all(agents.map((running) => running.stop())));
  });
});
