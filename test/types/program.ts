// Never run, only checked by `tsc`. A program written for release 1345a688 of `muster` and `muster/testing`,
// which uses each export with every argument, option and value that it accepted. It must compile unchanged: users would
// see any error here. program-workflows.ts and program-collaboration.ts continue it, and received.ts covers responses
// and events. Remove nothing.
import {
  type AgentCard,
  type AgentDefinition,
  type AgentOptions,
  type AgentQuery,
  agent,
  type BreakerOptions,
  type Capability,
  type CapabilityOptions,
  Client,
  type ConnectOptions,
  type Context,
  capability,
  connect,
  errorTable,
  type Handler,
  type LimitOptions,
  type Limits,
  type Log,
  type Manager,
  MusterError,
  type Offer,
  type Priority,
  type PriorityInput,
  type RequestOptions,
  type RetryPolicy,
  type RunHandle,
  RunningAgent,
  type RunSpec,
  type Schedule,
  type ScheduleSpec,
  type Schedules,
  type Strategy,
  type SubmitOptions,
  serve,
  TaskHandle,
  type TaskOutcome,
  type TaskSpec,
  type TaskState,
  type TopicEvent,
  type TopicHandler,
  type WaitOptions,
} from 'muster';
import {
  Chance,
  digestOf,
  drawFaults,
  type Entry,
  FAULT_KINDS,
  type Fault,
  type FaultChoice,
  type FaultKind,
  type History,
  ManualClock,
  ManualWorld,
  MemoryWorld,
  type Operation,
  type Self,
  type SimulatedAgent,
  type SimulationPlan,
  type SimulationReport,
  shrink,
  simulate,
  type Tampering,
  tell,
  type Violation,
  violationsOf,
} from 'muster/testing';
import { z } from 'zod';

// ---------------------------------------------------------------- inputs and options

const signal = new AbortController().signal;
const traceparent = `00-${'a1'.repeat(16)}-${'b2'.repeat(8)}-01`;
const words: PriorityInput[] = ['critical', 'high', 'medium', 'low', 10];
const classes: Priority[] = ['P0', 'P1', 'P2', 'P3'];
export const priorities: PriorityInput[] = [...words, ...classes];
const strategies: Strategy[] = ['least-connections', 'round-robin', 'weighted', 'latency-aware'];
export const states: TaskState[] = [
  ...(['blocked', 'scheduled', 'limited', 'ready', 'dispatched', 'running', 'suspended', 'retrying'] as const),
  ...(['completed', 'dead', 'cancelled'] as const),
];

const retry: RetryPolicy = {
  max_attempts: 3,
  base_ms: 1000,
  factor: 2,
  cap_ms: 60_000,
  retry_on: ['DISK_FULL'],
  never_retry: ['FORBIDDEN'],
};
const breaker: BreakerOptions = {
  timeoutMs: 1000,
  ignores: (error: unknown) => error instanceof RangeError,
  windowMs: 30_000,
  volume: 20,
  percent: 50,
  openMs: 5000,
  maxOpenMs: 120_000,
};
const submit: SubmitOptions = {
  priority: 'P0',
  after: ['build-1.a', new TaskHandle('build-1.b')],
  onFailure: 'skip',
  key: 'c',
  timeoutMs: 1000,
  deadlineAt: new Date(),
  notBefore: new Date(),
  requiresApproval: true,
  risk: 0.2,
  locks: ['db:orders'],
  budget: { tokens: 1000 },
  assignedTo: 'ann',
  route: 'least-connections',
  limits: ['gpu'],
  tenant: 'acme',
  retry,
  idempotencyKey: 'k',
  unique: { key: 'nightly', for: 'until_started' },
};
export const variants: SubmitOptions[] = [
  { onFailure: 'fail', route: 'queue', unique: { key: 'k', for: 'until_finished' } },
  { onFailure: 'continue', unique: { key: 'k', for: 60 } },
  { unique: { key: 'k' } },
];
const request: RequestOptions = {
  timeoutMs: 1000,
  priority: 'high',
  correlationId: 'c',
  strategy: strategies[0]!,
  traceparent,
  signal,
};
const task: TaskSpec = {
  key: 'b',
  capability: 'build',
  after: ['a', { task: 'a', on_failure: 'continue' }, { task: 'c' }],
  on_failure: 'fail',
  priority: 'P1',
  parameters: { ref: 'main', deep: [{ a: null }] },
  constraints: { timeout: 60, requires_approval: true, risk: 0.2 },
  assigned_to: 'ann',
  locks: ['db:orders'],
  route: 'queue',
  limits: ['gpu'],
  tenant: 'acme',
  retry,
  not_before: '2026-01-02T03:04:05Z',
  deadline_at: '2026-01-02T03:04:05Z',
};
const run: RunSpec = {
  id: 'release-42',
  idempotency_key: 'k',
  labels: { workflow_type: 'release' },
  on_failure: 'skip',
  tasks: [task],
  budget: { tokens: 1000 },
  traceparent,
};
const schedule: ScheduleSpec = {
  name: 'nightly',
  cron: '0 3 * * *',
  every_ms: 1000,
  time_zone: 'Europe/Vienna',
  overlap: 'skip',
  catch_up: 'all',
  catch_up_limit: 3,
  jitter_ms: 1000,
  task: {
    capability: 'build',
    parameters: {},
    priority: 'P3',
    constraints: { timeout: 60, requires_approval: true, risk: 0.2 },
    assigned_to: 'ann',
    locks: ['db:orders'],
    route: 'least-connections',
    limits: ['gpu'],
    tenant: 'acme',
    retry,
  },
};
export const overlaps: ScheduleSpec['overlap'][] = ['allow', 'cancel_previous', 'queue'];
export const catchUps: ScheduleSpec['catch_up'][] = ['none', 'last'];
export const scheduled: Pick<ScheduleSpec['task'], 'priority' | 'route'>[] = [
  ...priorities.map((priority) => ({ priority })),
  { route: 'queue' },
];
const limit: LimitOptions = { concurrency: 2, rate: '100/min' };
const query: AgentQuery = { capabilities: ['build'], keyword: 'fast', tags: ['gpu'], include_offline: true };
const connection: ConnectOptions = {
  memory: true,
  name: 'shop',
  signals: false,
  settings: {
    AMQP_URL: '',
    REDIS_URL: '',
    MUSTER_USER: '',
    MUSTER_PASSWORD: '',
    MUSTER_PREFIX: '',
    WORKER_CONCURRENCY: '',
    WORKSPACE_DIR: '',
    MUSTER_MAX_PAYLOAD: '',
    MUSTER_LEASE_MS: '',
    MUSTER_HEARTBEAT_MS: '',
    MUSTER_RETENTION_MS: '',
    MUSTER_DRAIN_MS: '',
    MUSTER_MAX_HOPS: '',
    MUSTER_BREAKER_VOLUME: '',
    MUSTER_BREAKER_PERCENT: '',
    MUSTER_BREAKER_WINDOW_MS: '',
    MUSTER_BREAKER_OPEN_MS: '',
    MUSTER_BREAKER_MAX_OPEN_MS: '',
    MUSTER_CLOUDEVENTS: '',
    MUSTER_TRACES: '',
    MUSTER_TRACE_SAMPLE: '',
    OTEL_EXPORTER_OTLP_ENDPOINT: '',
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: '',
    MUSTER_JAEGER_ENDPOINT: '',
    MUSTER_LOKI_URL: '',
    MUSTER_LOKI_TENANT: '',
    MUSTER_ENV: '',
    MUSTER_TOPOLOGY: '',
    MUSTER_IDENTITY: '',
    MUSTER_MANAGEMENT_URL: '',
    MUSTER_AUTH: '',
    MUSTER_OIDC_ISSUER: '',
    MUSTER_OIDC_AUDIENCE: '',
    MUSTER_OIDC_ROLES_CLAIM: '',
    MUSTER_OIDC_AGENT_CLAIM: '',
    MUSTER_OIDC_CAPABILITIES_CLAIM: '',
    MUSTER_TLS_CA: '',
    MUSTER_AMQP_CA: '',
    MUSTER_REDIS_CA: '',
    MUSTER_POSTGRES_CA: '',
    MUSTER_REDIS_MAX_MEMORY: '',
    MUSTER_TLS_CERT: '',
    MUSTER_TLS_KEY: '',
    MUSTER_TLS_SERVERNAME: '',
    MUSTER_API_TLS: '',
    MUSTER_API_TLS_CERT: '',
    MUSTER_API_TLS_KEY: '',
    MUSTER_API_TLS_CLIENT_CA: '',
    MUSTER_INSECURE: '',
    MUSTER_FEED_LENGTH: '',
    MUSTER_EVENT_ALIASES: '',
    MUSTER_ACTOR: '',
    EDITOR: '',
    MUSTER_METRICS_PORT: '',
    MUSTER_METRICS_HOST: '',
    MUSTER_API_PORT: '',
    MUSTER_API_HOST: '',
    MUSTER_API_STREAMS: '',
    MUSTER_API_RATE: '',
    MUSTER_HEALTH_POLL_MS: '',
    MUSTER_HEALTH_HOSTS: '',
    MUSTER_CALLBACK_HOSTS: '',
    MUSTER_CALLBACK_SECRET: '',
    MUSTER_LOG_LEVEL: '',
    MUSTER_POSTGRES_URL: '',
    MUSTER_PARTITIONS: '',
    MUSTER_SPREAD: '',
    MUSTER_THREAD_IDLE_MS: '',
    MUSTER_SIGNALS: '',
    MUSTER_MAX_DESCENDANTS: '',
    MUSTER_ASSIGN: '',
    MUSTER_LLM_URL: '',
    MUSTER_LLM_KEY: '',
    MUSTER_LLM_MODEL: '',
    MUSTER_LLM_PRICE: '',
    MUSTER_QUEUE_IDLE_MS: '',
    AGENT_ID: '',
    SWARM_BACKEND: '',
    MUSTER_MCP_NAMES: '',
    MUSTER_MCP_OPERATIONS: '',
  },
};

const agentOptions: AgentOptions = {
  name: 'Ann',
  version: '1.0.0',
  concurrency: 2,
  waiting: 100,
  reserveP0: 1,
  drain: 'auto',
  requests: 4,
  tags: ['gpu'],
  metadata: { team: 'web', deep: [{ a: 1 }] },
  baseUrl: 'http://ann.example',
  ackAfterMs: 100,
};
export const drains: AgentOptions['drain'][] = ['push', 'pull'];
const input = z.object({ name: z.string(), times: z.int().default(1) });
const output = z.object({ text: z.string() });
const capabilityOptions: CapabilityOptions<typeof input, typeof output> = {
  input,
  output,
  description: 'Greets.',
  costEstimate: '~1 s',
  tags: ['text'],
  timeoutMs: 1000,
  retry,
  breaker: { windowMs: 1000, volume: 3, percent: 50, openMs: 100, maxOpenMs: 1000, ignore: ['FORBIDDEN'] },
};

// ---------------------------------------------------------------- an agent

const greet = capability('greet', capabilityOptions);
const plain = capability('plain', { breaker: false });
export const contract: Capability<
  { name: string; times?: number | undefined },
  { text: string },
  z.output<typeof input>,
  { text: string }
> = greet;
export const contractParts: { name: string; options: { description?: string } } = greet;

const handler: Handler<{ name: string; times: number }, { text: string }> = async ({ name, times }, context) => {
  await useContext(context);
  return { text: name.repeat(times) };
};
const offers: readonly Offer[] = [greet.handle(handler), plain.handle((given: unknown) => String(given))];
export const invoked = (offer: Offer, context: Context): Promise<unknown> => offer.invoke({}, context);
export const offered = ({ name, record, timeoutMs, breaker: rules }: Offer) => {
  const said: [string, string, number | undefined] = [name, record.name, timeoutMs];
  return [said, rules === false ? undefined : rules?.windowMs];
};

async function useContext(context: Context): Promise<void> {
  const texts: string[] = [context.id, context.run, context.key, context.agent, context.traceparent, context.workspace];
  const numbers: number[] = [context.attempt, context.token];
  const kind: 'task' | 'request' = context.kind;
  const priority: Priority = context.priority;
  const results: Record<string, unknown> = await context.dependencies();
  await context.progress(0.5);
  await context.progress(0.5, 'half');
  await context.extend(60_000);
  const sent: number = await context.once('mail', async (key: string) => key.length);
  const paid: string = await context.breaker('payments', () => 'paid');
  await context.breaker('payments', async () => paid, breaker);
  context.signal.addEventListener('abort', () => undefined);
  const log: Log = context.log;
  log.info('done', { texts, numbers });
  log.warn('done', { kind, priority });
  log.error('done', { results, sent });
  const client: Client = context.client;
  await client.submit('next');
}

export async function anAgent(client: Client): Promise<void> {
  const definition: AgentDefinition = agent('ann', offers, agentOptions);
  agent('bob', greet.handle(handler));
  const parts: [string, readonly Offer[]] = [definition.id, definition.offers];
  await definition.start();
  await definition.start(connection);
  const running: RunningAgent = await definition.start(client);
  const texts: string[] = [running.id, running.instance.id];
  const numbers: number[] = [running.busy, running.capacity];
  running.onBusy((busy: number) => busy);
  await running.drain();
  running.resume();
  await running.client.submit('next');
  await running.stop();
  const why: 'stopped' | 'replaced' = await running.ended;
  void [parts, texts, numbers, why, running instanceof RunningAgent];
}

// ---------------------------------------------------------------- a client

export async function aClient(): Promise<void> {
  await connect();
  const client: Client = await connect(connection);
  const greeted: TaskHandle<{ text: string }> = await client.submit(greet, { name: 'world' }, submit);
  const built: TaskHandle = await client.submit('build', { ref: 'main' }, submit);
  await client.submit(greet, { name: 'world', times: 2 });
  await client.submit('build');
  const caller: Client = client.onBehalfOf({ traceparent, root: 'build-0', hops: 1, caller: 'ann' });
  const names: string[] = [caller.instance.id, built.id, built.toString(), built.toJSON()];
  const known: boolean = built.deduplicated;

  const { text }: { text: string } = await client.result(greeted);
  const untyped: unknown = await client.result('build-1');
  const typed: number = await client.result<number>('build-1');
  const outcomes: TaskOutcome[] = [await client.outcome(built), await client.outcome('build-1', signal)];
  const { id, tasks }: RunHandle = await client.run(run);
  const { status }: { status: 'completed' | 'failed' } = await client.runOutcome(id, signal);
  await client.runOutcome(id);
  const { cancelled, state }: { cancelled: boolean; state: string } = await client.cancel(built);
  await client.cancel('build-1');
  const cancelledTasks: number = await client.cancelRun(id);
  const approved: boolean[] = [await client.approve(built), await client.approve('build-1')];
  void [names, known, text, untyped, typed, outcomes, tasks, status, cancelled, state, cancelledTasks, approved];

  const wait: WaitOptions = { timeoutMs: 1000, signal };
  await client.result(built, wait);
  await client.result(built, signal);
  await client.outcome(built, wait);
  await client.runOutcome(id, wait);
  const decided: boolean[] = [
    await client.approve(built, { key: 'ship', note: 'fine', by: client.identity }),
    await client.refuse(built, { reason: 'not yet', key: 'ship', by: 'ann' }),
    await client.refuse('build-1', { reason: 'not yet' }),
  ];
  await client.approvals();
  void [decided, (await client.approvals({ limit: 10 })).length];

  const found: string | undefined = (await client.task('build-1'))?.capability;
  await client.tasks();
  const [first] = await client.tasks({ states: ['dead'], run: 'release-42', capability: 'build', limit: 10 });
  const [ready] = await client.getReadyTasks();
  await client.getReadyTasks({ limit: 10 });
  const finished: string | undefined = (await client.runState('release-42'))?.finished_at;
  await client.agents();
  const [match] = await client.agents(query);
  void [found, first?.id, ready?.dispatched, finished, match?.score];

  const guess: unknown = await client.request('ann', 'review');
  const review: string = await client.request<string>('review', 'review', { diff: '' }, request);
  const answer = await client.ask('ann', 'review', {}, request);
  const said: [string, unknown, string | undefined, number] = [
    answer.status,
    answer.result,
    answer.error?.code,
    answer.duration_ms,
  ];
  const ids: string[] = [answer.event_id, answer.request_id, answer.source_agent, answer.target_agent];
  const gathered = await client.gather(['ann', 'bob'], 'review', {}, request);
  await client.gather('all', 'review');
  const all: [Record<string, unknown>, Record<string, string>, string[]] = [
    gathered.replies,
    gathered.errors,
    gathered.silent,
  ];
  await client.broadcast('reload');
  await client.broadcast('reload', {}, { ...request, exclude: ['ann'] });
  void [guess, review, said, ids, all, answer.created_at];

  await client.publish('build.finished', { build: 17 });
  const hear: TopicHandler = async ({ event, at, source, data }: TopicEvent) => void [`${event}${at}${source}`, data];
  const heard = await client.subscribe('build.*', hear);
  await client.subscribe('build.*', () => undefined, { durable: 'ci' });
  await heard.cancel();
  const paid: string = await client.breaker('payments', () => 'paid', breaker);
  await client.breaker('payments', async () => paid);
  void (client instanceof Client);
  await client.close();
}

export async function limitsAndSchedules(client: Client): Promise<void> {
  const limits: Limits = client.limits;
  const { in_use: used }: { in_use: number } = await limits.set('gpu', limit);
  const rate: string | undefined = (await limits.get('gpu'))?.rate;
  const waiting: number[] = (await limits.list()).map((one) => one.waiting);
  await limits.clear('gpu');

  const schedules: Schedules = client.schedules;
  const added: Schedule = await schedules.add(schedule);
  await schedules.add(schedule, { replace: true });
  const seen: (Schedule | undefined)[] = [await schedules.get('nightly'), ...(await schedules.list())];
  const moments: readonly string[] = await schedules.moments('nightly', 5);
  const changed: Schedule[] = [await schedules.pause('nightly'), await schedules.resume('nightly')];
  const started: TaskHandle[] = [
    await schedules.run('nightly'),
    await schedules.run('nightly', { idempotencyKey: 'k' }),
  ];
  await schedules.remove('nightly');
  void [used, rate, waiting, added, seen, moments, changed, started];
}

export async function aManager(): Promise<void> {
  await serve();
  const manager: Manager = await serve({ ...connection, metricsPort: 9464 });
  const parts: [string, string | undefined] = [manager.instance.id, manager.metricsUrl];
  await manager.stop();
  void parts;
}

export function failed(error: unknown): string {
  if (!(error instanceof MusterError)) return String(error);
  const { code, status, retryable, details }: { code: string; status: number; retryable: boolean; details: object } =
    error;
  const traits: { readonly status: number; readonly retryable: boolean } | undefined = errorTable.get(code);
  return JSON.stringify([error.message, error.cause, error.toJSON(), status, retryable, details, traits]);
}
export const ownError: Error = new MusterError('DISK_FULL', { status: 507, retryable: true }, 'The disk is full.', {
  cause: undefined,
  details: { free: 0 },
});

export const card: AgentCard = {
  agent_id: 'ann',
  agent_name: 'Ann',
  version: '1',
  base_url: 'http://ann.example',
  capacity: 1,
  tags: [],
  metadata: { team: 'web' },
  capabilities: [
    {
      name: 'build',
      description: '',
      parameters: {},
      result: {},
      cost_estimate: '~1',
      tags: [],
      retry,
      breaker: { window_ms: 1, volume: 1, percent: 1, open_ms: 1, max_open_ms: 1, ignore: [] },
    },
  ],
};

// ---------------------------------------------------------------- tests of agents

export async function inMemory(): Promise<void> {
  const clock = new ManualClock();
  const moved = new ManualClock(Date.now());
  const stop: () => void = clock.after(1000, () => undefined);
  clock.advance(1000);
  const times: number[] = [clock.now(), clock.monotonic(), clock.waiting];
  stop();
  const world: ManualWorld = await ManualWorld.open(moved);
  await ManualWorld.open();
  const done: number = await world.until(Promise.resolve(1));
  await world.until(Promise.resolve(1), 60_000);
  await world.advance(1000);
  await world.client.submit('build');
  await world.close();
  const memory = new MemoryWorld({ clock, retentionMs: 1000, threadIdleMs: 1000 });
  const again = new MemoryWorld({ random: memory.random, tasks: memory.tasks });
  void [times, done, world.clock.now(), new MemoryWorld(), again.clock, again.users, again.manager, again.broker];
  void [again.agents, again.breakers, again.letters, again.journal, again.feed];
}

const chance = new Chance(1);
export const drawn: number[] = [
  chance.next(),
  chance.below(3),
  chance.from(1, 3),
  chance.one([1, 2]),
  Chance.of(1, 'faults').next(),
];
export const isHit: boolean = chance.hit(0.5);

const kinds: FaultKind[] = [
  ...(['kill', 'vanish', 'gone', 'restart', 'pause', 'cut_broker', 'cut_store', 'part_broker', 'part_store'] as const),
  ...(['lose_calls', 'lose_answers', 'lose_notices', 'lose_publishes', 'lose_confirms', 'duplicate'] as const),
  ...(['reorder', 'slow', 'skew', 'store_away', 'broker_away', 'alarm', 'rewind', ...FAULT_KINDS] as const),
];
const choice: FaultChoice = { count: 3, untilMs: 1000, kinds, targets: ['ann'] };
const faults: Fault[] = [
  ...drawFaults(chance, choice),
  { at: 1, do: 'part_store', who: 'ann', ms: 1, way: 'both', share: 0.5, mostMs: 1, byMs: 1 },
  { at: 1, do: 'part_store', who: 'ann', way: 'to' },
  { at: 1, do: 'part_store', who: 'ann', way: 'from' },
];

const ann: SimulatedAgent = {
  id: 'ann',
  offers: (self: Self) => [
    plain.handle(async () => {
      await self.sleep(10);
      return self.process === undefined ? self.crash() : null;
    }),
  ],
  options: agentOptions,
};
const operation: Operation = {
  id: 'one',
  at: 0,
  client: 0,
  text: 'submits a task',
  perform: async (client: Client, tasksOf: (operation: string) => readonly string[]) => [
    ...tasksOf('zero'),
    (await client.submit('plain')).id,
  ],
  smaller: () => [],
};
const plan: SimulationPlan = {
  seed: 1,
  agents: [ann],
  operations: [operation],
  faults,
  managers: 2,
  clients: 1,
  latency: { share: 0.5, mostMs: 5 },
  loadMs: 1000,
  drainMs: 1000,
};
const tampering: Tampering = {
  store: (store) => store,
  ports: (ports, member) => (member.name === 'ann' ? ports : { ...ports }),
  breakers: (store) => store,
};

export async function simulated(): Promise<void> {
  const report: SimulationReport = await simulate(plan, tampering);
  await simulate(plan);
  const violations: readonly Violation[] = report.violations;
  const history: History = report.history;
  const lists: (readonly string[])[] = [history.residue, history.letters, history.waiting];
  const entries: readonly Entry[] = history.entries;
  const texts: string[] = [digestOf(history), tell(plan, report, 'npm run sim')];
  const numbers: number[] = [report.seed, report.tookMs, violationsOf(history).length];
  const shrunk = await shrink(plan, tampering, 10);
  await shrink(plan);
  void [violations, lists, entries.map(textOf), texts, numbers, shrunk];
}

function textOf(entry: Entry): unknown {
  const head: [number, string] = [entry.at, entry.by];
  switch (entry.what) {
    case 'fault':
      return [head, entry.text];
    default:
      return head;
  }
}
