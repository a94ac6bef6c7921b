// Suspects run apart on every kind of agent that claims. test/sim/suspects.full.test.ts has the crashes.
import { storeReader } from '../../../../src/app/stores.js';
import { agentOf } from '../../../../src/base/instances.js';
import { rescueAll } from '../../../../src/core/queue/attempt/rescue.js';
import { agent, capability } from '../../../../src/index.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { CAPABILITY, Fleet, KINDS, type TestAgent, type Work } from '../../../support/three-agents.js';

let fleet: Fleet;
beforeEach(async () => {
  fleet = await Fleet.open();
});
afterEach(() => fleet.close());

const stored = async (id: string) => (await fleet.client.task(id))!;
const submit = (options = {}) => fleet.until(fleet.client.submit(CAPABILITY, {}, options));

async function loseAgentOf(id: string): Promise<void> {
  const { ports, taskCommands, emitter } = fleet.client.instance;
  const holder = (await stored(id)).agent!;
  await fleet.until(rescueAll({ tasks: ports.tasks, taskCommands, emitter }, holder, 'agent_gone', { own: true }));
}

describe.each(KINDS)('an agent %s', (kind) => {
  let ann: TestAgent;
  const next = () => fleet.until(ann.next());
  async function lose(...running: Work[]): Promise<void> {
    await loseAgentOf(running[0]!.id);
    for (const work of running) expect(await fleet.until(work.complete(null))).toBe('lost');
  }
  beforeEach(async () => {
    ann = await fleet.start(kind);
    await submit();
    await submit();
    for (let loss = 0; loss < 2; loss++) await lose(await next(), await next());
  });
  afterEach(() => fleet.until(ann.stop()));

  it('gets new tasks beside a suspect, and the next suspect after it', async () => {
    const first = await next();
    const following = ann.next();
    await fleet.advance(3000);
    const { id } = await submit();
    const fresh = await fleet.until(following);
    expect(fresh.id).toBe(id);
    const rescued = fleet.seen('task.rescued').map(({ task }) => task);
    expect(rescued).toHaveLength(4);
    const waiting = rescued.find((task) => task !== first.id)!;
    const why = await fleet.until(explain(storeReader(fleet.client.instance), waiting));
    expect(why.sentence).toMatch(/2 agents disappeared while running it, so it is a suspect/);
    await fleet.until(first.complete(null));
    const second = await fleet.until(ann.next(), 1500);
    expect(second.id).toBe(waiting);
    for (const work of [fresh, second]) await fleet.until(work.complete(null));
  });

  it('starts the suspect with fewer losses first, and loses only the guilty task', async () => {
    const guilty = await next();
    await lose(guilty);
    const healthy = await next();
    expect(healthy.id).not.toBe(guilty.id);
    expect(await fleet.until(healthy.complete(null))).toBe('counts');
    for (let loss = 0; loss < 3; loss++) await lose(await next());
    expect(await stored(guilty.id)).toMatchObject({
      reason: 'agents_lost',
      error: { message: expect.stringMatching(/^6 agents vanished .* In 4 of these attempts it was the only suspect/) },
    });
  });

  it('has its task reported from the second loss as the only suspect until it ends', async () => {
    const reported = async () => {
      const { needs } = overviewOf(await fleet.until(new FleetReader().read(storeReader(fleet.client.instance))));
      return needs.filter(({ kind }) => kind === 'crashing');
    };
    await fleet.until((await next()).complete(null));
    await lose(await next());
    const guilty = await next();
    expect(await reported()).toEqual([]);
    await lose(guilty);
    const item = {
      task: guilty.id,
      note: expect.stringContaining('memory'),
      command: `muster task cancel ${guilty.id}`,
    };
    expect(await reported()).toMatchObject([item]);
    const again = await next();
    expect(await reported()).toMatchObject([item]);
    await fleet.until(again.complete(null));
    expect(await reported()).toEqual([]);
  });
});

it('the tasks of an HTTP agent become suspects although it is deregistered before their rescue', async () => {
  const { agents } = fleet.client.instance.ports;
  const tasks = [await submit(), await submit()];
  for (let loss = 0; loss < 2; loss++) {
    const ann = await fleet.start('over HTTP');
    await fleet.until(ann.next());
    const holder = (await stored((await fleet.until(ann.next())).id)).agent!;
    await fleet.until(agents.leave(agentOf(holder), holder, 'lease_expired'));
    await fleet.advance(5000);
  }
  const ann = await fleet.start('over HTTP');
  const first = await fleet.until(ann.next());
  await fleet.advance(1000);
  const other = tasks.find(({ id }) => id !== first.id)!;
  const why = await fleet.until(explain(storeReader(fleet.client.instance), other.id));
  expect(why.sentence).toContain('so it is a suspect');
});

it('agents of one process run one suspect at a time', async () => {
  const finish: (() => void)[] = [];
  const work = capability(CAPABILITY).handle(() => new Promise<void>((resolve) => finish.push(resolve)));
  const agents = await fleet.until(Promise.all(['ann', 'ben'].map((id) => agent(id, work).start(fleet.client))));
  const tasks = [await submit({ assignedTo: 'ann' }), await submit({ assignedTo: 'ben' })];
  const finishAll = async (running = finish.splice(0)): Promise<void> => {
    for (const resolve of running) resolve();
    await fleet.advance(3000);
  };
  await fleet.advance(1000);
  for (let loss = 0; loss < 2; loss++) {
    const lost = finish.splice(0);
    expect(lost).toHaveLength(2);
    for (const { id } of tasks) await loseAgentOf(id);
    await finishAll(lost);
  }
  for (const _ of tasks) {
    expect(finish).toHaveLength(1);
    await finishAll();
  }
  for (const { id } of tasks) expect((await stored(id)).status).toBe('completed');
  await fleet.until(Promise.all(agents.map((running) => running.stop())));
});
