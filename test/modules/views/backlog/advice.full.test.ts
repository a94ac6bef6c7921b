// Runs the commands that `muster status` suggests. Each must affect the tasks that its item counts, and no others.
import { once } from 'node:events';
import { storeReader } from '../../../../src/app/stores.js';
import { rescueAll } from '../../../../src/core/queue/attempt/rescue.js';
import { type Client, capability, NonRetryableError, type SubmitOptions } from '../../../../src/index.js';
import type { Need, NeedKind } from '../../../../src/modules/views/overview/contract.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';
import { type Environment, muster } from '../../../interfaces/cli/terminal.js';
import { DeployedWorld } from '../../../support/deployed-world.js';
import { eventually } from '../../../support/eventually.js';

jest.setTimeout(60_000);

const HOUR_MS = 3_600_000;
const LATER = { delayMs: 24 * HOUR_MS };
let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open();
  client = await w.connect('operator');
});
afterAll(() => w.close());

const offer = (name: string) => w.join(name, [capability(name).handle(() => 1)]);

async function submit(name: string, ...options: SubmitOptions[]): Promise<string[]> {
  const tasks = await Promise.all(options.map((each) => client.submit(name, {}, each)));
  return tasks.map(({ id }) => id);
}

/** The only such item, as it will be after `aheadMs`. */
async function itemOf(kind: NeedKind, about: Partial<Need>, aheadMs = 0): Promise<Need> {
  const reader = { ...storeReader(w.admin.client.instance), now: async () => Date.now() + aheadMs };
  const isAbout = (need: Need) => Object.entries(about).every(([name, value]) => need[name as keyof Need] === value);
  const read = async () =>
    overviewOf(await new FleetReader().read(reader)).needs.filter((need) => need.kind === kind && isAbout(need));
  const items = await eventually(read, ({ length }) => length > 0);
  expect(items).toHaveLength(1);
  return items[0]!;
}

async function follow(command: string): Promise<void> {
  const words = command.replace('--dry-run', '--yes').replace(/['"]/g, '').split(' ').slice(1);
  const { code, err } = await muster(words, w.logins.as('operator') as Environment);
  expect(code === 0 || err).toBe(true);
}

const statesOf = (ids: readonly string[]) => Promise.all(ids.map(async (id) => (await client.task(id))!.status));
const reach = (state: string, ids: readonly string[]) =>
  eventually(
    () => statesOf(ids),
    (states) => states.every((each) => each === state),
  );

/** `others` must stay in their states. */
async function expectEffect(item: Need, state: string, reported: string[], others: string[]): Promise<void> {
  const named = async () => (await statesOf(others)).map((each) => (each === 'dispatched' ? 'ready' : each));
  expect(item.count).toBe(reported.length);
  const before = await named();
  await follow(item.command);
  await reach(state, reported);
  expect(await named()).toEqual(before);
}

it('cancels a hung task, but no task of its batch that started later or reports progress', async () => {
  const job = capability('export').handle(async (_, context) => {
    if (context.kind === 'task' && context.labels?.busy) await context.progress(0.5, 'waits for a lock');
    await once(context.signal, 'abort');
  });
  await w.join('ann', [job], { concurrency: 3 });
  const healthy = await submit('export', { timeoutMs: 24 * HOUR_MS }, { labels: { busy: 'yes' } });
  const hung = await submit('export', {});
  await reach('running', [...healthy, ...hung]);
  await expectEffect(await itemOf('hung', { capability: 'export', count: 1 }, 2 * HOUR_MS), 'cancelled', hung, healthy);
  for (const id of healthy) await client.cancel(id);
});

it('cancels a task that crashes its agents, but not its neighbor', async () => {
  const { ports, taskCommands, emitter } = w.admin.client.instance;
  const job = capability('convert').handle((_, { signal }) => once(signal, 'abort'));
  await w.join('bea', [job], { concurrency: 16 });
  const lose = async (ids: string[]) => {
    await reach('running', ids);
    const holder = (await client.task(ids[0]!))!.agent!;
    await rescueAll({ tasks: ports.tasks, taskCommands, emitter }, holder, 'agent_gone', { own: true });
  };
  const guilty = await submit('convert', {});
  for (let loss = 0; loss < 4; loss++) await lose(guilty);
  await reach('running', guilty);
  const running = await itemOf('crashing', { task: guilty[0]! });
  const others = await submit('convert', {});
  await lose([...guilty, ...others]);
  await reach('running', others);
  await expectEffect(running, 'cancelled', guilty, others);
  expect(await client.instance.ports.overviews.crashing(1)).toEqual([]);
  await client.cancel(others[0]!);
});

it('cancels the tasks that no agent offers, including those behind a limit, but no delayed one', async () => {
  await client.limits.set('one', { concurrency: 1 });
  const limited = { limits: ['one'] };
  const waiting = await submit('unknown', {}, limited, limited, limited);
  const others = await submit('unknown', LATER);
  const item = await itemOf('no_agent', { capability: 'unknown' });
  await expectEffect({ ...item, command: item.note!.split("'")[1]! }, 'cancelled', waiting, others);
});

it('moves the waiting tasks of a misspelled capability', async () => {
  await offer('summarize');
  const waiting = await submit('sumarize', {}, {});
  const others = await submit('sumarize', LATER);
  await expectEffect(await itemOf('no_agent', { capability: 'sumarize' }), 'completed', waiting, others);
  expect(await client.task(others[0]!)).toMatchObject({ capability: 'sumarize' });
});

it('cancels the tasks that require a missing tag, with or without further tags', async () => {
  await offer('render');
  const waiting = await submit('render', { requires: ['gpu'] }, { requires: ['gpu', 'eu'] });
  const others = await submit('render', { requires: ['gpu'], ...LATER }, LATER);
  await expectEffect(await itemOf('tags_missing', { capability: 'render' }), 'cancelled', waiting, others);
});

it('cancels the waiting tasks of an absent agent', async () => {
  await offer('print');
  const waiting = await submit('print', { assignedTo: 'gone' }, { assignedTo: 'gone', priority: 'P0' });
  const others = await submit('print', { assignedTo: 'gone', ...LATER }, { assignedTo: 'away' });
  await expectEffect(await itemOf('agents_unavailable', { agent: 'gone' }, HOUR_MS), 'cancelled', waiting, others);
});

type Stop = (name: string) => Promise<unknown>;
const STOPS: [NeedKind, field: keyof Need, Stop][] = [
  ['paused', 'capability', (name) => client.queues.pause(name)],
  ['agents_unavailable', 'capability', (name) => follow(`muster agent drain ${name}`)],
  ['limit_blocked', 'limit', (name) => follow(`muster limit pause ${name} 24h`)],
  ['breaker_open', 'capability', (name) => follow(`muster breaker open capability:${name} --reason test`)],
];

it.each(STOPS)('resumes only the tasks of its own item of the kind %s', async (kind, field, stop) => {
  const stopped = async (name: string): Promise<string[]> => {
    await offer(name);
    await client.limits.set(name, { concurrency: 5 });
    await stop(name);
    return submit(name, { limits: [name] }, { limits: [name] });
  };
  const waiting = await stopped(`${kind}-a`);
  const others = await stopped(`${kind}-b`);
  await expectEffect(await itemOf(kind, { [field]: `${kind}-a` }, HOUR_MS), 'completed', waiting, others);
});

it('approves only the reported task', async () => {
  await offer('deploy');
  const [task, other] = await submit('deploy', { requiresApproval: true }, { requiresApproval: true });
  await expectEffect(await itemOf('approval', { task }), 'completed', [task!], [other!]);
});

it('replays only the tasks that died of the reported error', async () => {
  let isFixed = false;
  const failing = capability('mail').handle((message) => {
    if (!isFixed) throw new NonRetryableError(String(message));
  });
  await w.join('bob', [failing]);
  const tasks = await Promise.all(['refused', 'refused', 'too large'].map((text) => client.submit('mail', text)));
  const ids = tasks.map(({ id }) => id);
  await reach('dead', ids);
  const item = await itemOf('failures', { detail: 'refused', count: 2 });
  isFixed = true;
  await expectEffect(item, 'completed', ids.slice(0, 2), ids.slice(2));
});
