// Stores a marker in everything that a tenant can store.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { emptyCheckpoint } from '@langchain/langgraph-checkpoint';
import { FeedCollector } from '../../../../src/core/messaging/events/collector.js';
import { reportMismatches } from '../../../../src/core/workflows/histories/report-mismatch.js';
import { capability, workflow } from '../../../../src/index.js';
import { Answers } from '../../../../src/integrations/ai/cache.js';
import { MusterSaver } from '../../../../src/integrations/langgraph/saver.js';
import { submitNotification } from '../../../../src/modules/automation/notifications/submit.js';
import { addAnswered, KEPT, named, newTurn } from '../../../integrations/chat/conversations/stored.js';
import { eventually } from '../../../support/eventually.js';
import { type Settings, type World, world } from '../../../support/world.js';

type Input = {
  readonly marker: string;
  readonly tenant?: string;
  /** For a subtask of another tenant. */
  readonly other?: Input;
};

const HOUR_MS = 3_600_000;
export const ONCE = { retry: { max_attempts: 1 } };
export const markerOf = (tenant: string): string => `secret-of-${tenant}`;
const large = (marker: string): string => `${marker} `.repeat(400);

/** The inputs of the tasks that `later` has run. */
export const ran: unknown[] = [];
export const later = capability('later').handle((input) => void ran.push(input));

const offers = [
  capability('work').handle(async (input, context) => {
    const { marker } = input as Input;
    context.log.info(`log ${marker}`);
    await context.emit(`chunk ${marker}`);
    await context.progress(0.5, marker);
    await context.once(`small ${marker}`, () => marker);
    await context.once('large', () => large(marker));
    await context.artifact(`${marker}.txt`, `artifact ${marker}`);
    await context.spend({ usd: 0.5 });
    await context.client.publish('order.placed', { marker });
    return { text: large(marker) };
  }),
  capability('talk').handle(async (input, { client, id, token }) => {
    const { marker, tenant } = input as Input;
    const thread = await client.threads.open(marker, { with: ['bob'], ticket: marker });
    await thread.send(marker);
    await client.votes.open(marker, { voters: ['bob'], timeoutMs: HOUR_MS });
    const session = await client.sessions.start(`about-${tenant}`, { topic: marker, context: { marker } });
    await session.post({ category: 'observation', content: marker, confidence: 1 });
    const action = await session.propose({ type: 'modify', target: marker, parameters: { marker } });
    const { graphs } = client.instance.ports;
    await graphs.open(id, 'review 1', token);
    await graphs.put(
      { thread: id, namespace: '', id: '1' },
      { text: marker, uses: ['a'], values: { a: marker } },
      token,
    );
    const state = { ...emptyCheckpoint(), channel_values: { marker }, channel_versions: { marker: 1 } };
    const metadata = { source: 'input', step: -1, parents: {} } as const;
    await new MusterSaver(client, { perTenant: true }).put({ configurable: { thread_id: 'chat' } }, state, metadata, {
      marker: 1,
    });
    const cache = new Answers(
      { answers: client.instance.ports.answers, emitter: client.instance.emitter },
      { tenant, capability: 'talk', ttlMs: HOUR_MS, key: 'k' },
      client.callerContext,
    );
    await cache.keep({ model: {}, digest: 'question' } as never, { answer: { content: [marker] } } as never);
    return action.id;
  }),
  capability('fail').handle((input) => {
    throw new Error(`error ${(input as Input).marker}`);
  }),
  capability('block').handle(async (input, context) => {
    await context.emit((input as Input).marker);
    await new Promise((resolve) => context.signal.addEventListener('abort', resolve));
    // An aborted handler may still write.
    await context.client.threads.open((input as Input).marker, { idempotencyKey: context.id });
  }),
  workflow('flow', async (input, flow) => {
    const { marker, other } = input as Input;
    await flow.step(`think ${marker}`, () => large(marker));
    await flow.update('state', () => ({ marker }));
    await flow.task('child', 'work', { marker });
    if (other !== undefined) await flow.task('foreign', 'work', other, { tenant: other.tenant! });
    await flow.approval('pay', { question: marker });
    await flow.event('paid');
    return marker;
  }),
];

export interface Planted {
  readonly w: World;
  close(): Promise<void>;
}

/** A world with a manager, an agent, a blob store and an event feed. */
export async function tenantWorld(settings: Settings = {}): Promise<Planted> {
  const blobs = pathToFileURL(mkdtempSync(join(tmpdir(), 'muster-blobs-'))).href;
  const w = await world({
    settings: { MUSTER_BLOBS: blobs, MUSTER_MAX_PAYLOAD: 4096, MUSTER_ARCHIVE_AFTER_MS: HOUR_MS, ...settings },
  });
  const { ports, emitter } = w.client.instance;
  const collector = new FeedCollector({ ...ports, emitter, prefix: w.prefix, maxPayload: 2 ** 20 });
  await collector.start();
  await Promise.all([w.manager(), w.join('ann', offers, { concurrency: 20 })]);
  await w.client.notifications.set({ name: 'ops', on: ['breaker.opened'], url_env: 'MUSTER_SECRET_NOWHERE' });
  const close = async (): Promise<void> => {
    // The agent would wait for them.
    for (const task of await w.client.tasks({ states: ['running'] })) await w.client.cancel(task.id);
    await collector.stop();
    await w.close();
  };
  return { w, close };
}

export const waitsFor = (w: World, id: string, target: string) =>
  eventually(
    () => w.client.task(id),
    (task) => task?.waiting_for.some((one) => one.startsWith(target)) === true,
  );

const optionsOf = (tenant: string) => ({ tenant, labels: { about: markerOf(tenant) } });
export const inputOf = (tenant: string): Input => ({ marker: markerOf(tenant), tenant });

/** Work that has ended. Resolves to the id of a task that died. */
export async function plantFinished(w: World, tenant: string): Promise<string> {
  const { client } = w;
  const [input, options, marker] = [inputOf(tenant), optionsOf(tenant), markerOf(tenant)];
  const unique = { key: marker, for: 3600 };
  const big = { ...input, text: large(marker) };
  const first = await client.submit('work', big, { ...options, unique, budget: { usd: 9 }, idempotencyKey: marker });
  await client.submit('work', big, { ...options, unique });
  await client.result(first);
  const action = await client.result(await client.submit('talk', input, options));
  await client.onBehalfOf({ traceparent: '', tenant }).sessions.at(`about-${tenant}`).reject(String(action), marker);
  const flow = await client.submit('flow', input, options);
  await waitsFor(w, flow.id, '#approval');
  await client.approve(flow, { note: marker });
  await client.workflows.send(flow.id, 'paid', { marker });
  await client.result(flow);
  await client.onBehalfOf({ traceparent: '', tenant }).workflows.createWorkflow('manual', { state: { marker } });
  const mismatch = { kind: 'behind', step: marker } as const;
  reportMismatches(client.instance, { workflow: flow.id, workflow_type: 'flow' }, [mismatch], false);
  const chat = named(`chat-of-${tenant}`, { tenant, owner: marker, key: marker });
  await addAnswered(client.instance.ports.conversations, chat, 'turn-1', marker);
  await addAnswered(client.instance.ports.conversations, chat, 'turn-2', marker, { replaces: 1 });
  const run = await client.run({
    labels: options.labels,
    tasks: [
      { key: 'a', capability: 'fail', parameters: big, tenant, ...ONCE },
      { key: 'b', capability: 'work', parameters: input, tenant, after: ['a'] },
    ],
  });
  await client.runOutcome(run.id);
  const dead = `${run.id}.a`;
  await w.until('letter.kept', { letter: `${dead}:1` });
  return dead;
}

/** Work in every unfinished state. Resolves to a workflow that waits for an approval. */
export async function plantUnfinished(w: World, tenant: string): Promise<string> {
  const { client } = w;
  const [input, options] = [inputOf(tenant), optionsOf(tenant)];
  await client.tenants.create({ name: tenant, budget: { usd: 100 }, concurrency: 50 });
  await client.schedules.add({
    name: `of-${tenant}`,
    cron: '@yearly',
    task: { capability: 'work', parameters: input, ...options },
  });
  await client.submit('later', input, options);
  await client.submit('later', input, { ...options, notBefore: new Date(Date.now() + HOUR_MS) });
  const retried = await client.submit('fail', input, {
    ...options,
    // The delay is drawn from zero upwards, and must outlast the test.
    retry: { max_attempts: 3, base_ms: 86_400_000, cap_ms: 86_400_000 },
  });
  const running = await client.submit('block', input, options);
  const flow = await client.submit('flow', input, options);
  const turn = newTurn(flow.id, input.marker, { capability: 'flow', parameters: input, ...options });
  await client.instance.ports.conversations.append(named(`open-of-${tenant}`, { tenant }), turn, KEPT);
  await Promise.all([
    w.until('task.retrying', { task: retried.id }),
    w.until('task.started', { task: running.id }),
    waitsFor(w, flow.id, '#approval'),
  ]);
  return flow.id;
}

/** One undelivered notification about dead tasks. */
export async function plantNotification({ client }: World, dead: Readonly<Record<string, string>>): Promise<void> {
  const at = new Date().toISOString();
  const items = Object.entries(dead).map(([tenant, task]) => {
    return { title: 'fail', detail: markerOf(tenant), count: 1, at, page: '/', command: 'muster dlq list', task };
  });
  const rule = (await client.instance.ports.notifications.find('ops'))!;
  await submitNotification(client.instance, rule, {
    id: 'msg_1',
    rule: 'ops',
    event: 'task.dead',
    at,
    count: items.length,
    items,
  });
}
