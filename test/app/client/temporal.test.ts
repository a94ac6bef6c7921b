// Options and parameters for times accept Temporal values, with the effect of the equivalent number or Date.
import { plainTime } from '../../../src/base/time/temporal.js';
import { agent, capability, type Flow, RetryAfterError, workflow } from '../../../src/index.js';
import { contract, createClient } from '../../../src/interfaces/client/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const duration = (text: string) => Temporal.Duration.from(text);
const MINUTE = duration('PT1M');
const HOUR = duration('PT1H');
const HOUR_MS = 3_600_000;

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

const inAnHour = () => Temporal.Instant.fromEpochMilliseconds(world.clock.now()).add(HOUR);

it.each([
  ['PT0S', 0],
  ['PT1H30M', 5_400_000],
  ['P1W2D', 9 * 24 * HOUR_MS],
  ['PT0.007S', 7],
  ['PT0.000000001S', 1],
  ['-PT2S', -2000],
])('%s is %d ms', (text, ms) => {
  expect(plainTime(duration(text), 'delayMs')).toBe(ms);
});

it.each(['P1M', 'P1Y', '-P1M2D'])('refuses %s, which has no fixed length', async (text) => {
  await expect(world.client.submit('pack', {}, { delayMs: duration(text) })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringContaining(`The duration ${text} in 'delayMs' is not valid: months and years have no fixed`),
  });
});

it('refuses a date without a time zone', async () => {
  const notBefore = Temporal.PlainDateTime.from('2030-01-02T03:04');
  // @ts-expect-error: it is no point in time.
  await expect(world.client.submit('pack', {}, { notBefore })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it('a task is the same as with numbers and dates', async () => {
  const { client } = world;
  const at = inAnHour();
  const zoned = at.add(HOUR).toZonedDateTimeISO('Asia/Tokyo');
  const plain = {
    timeoutMs: 60_000,
    notBefore: new Date(at.epochMilliseconds),
    deadlineAt: new Date(zoned.epochMilliseconds),
  };
  const first = await client.submit('pack', {}, { ...plain, idempotencyKey: 'a' });
  const again = await client.submit(
    'pack',
    {},
    { timeoutMs: MINUTE, notBefore: at, deadlineAt: zoned, idempotencyKey: 'a' },
  );
  expect(again.id).toBe(first.id);
});

it('a filter takes points in time', async () => {
  await world.client.submit('pack');
  expect(await world.client.tasks({ until: inAnHour() })).toHaveLength(1);
  expect(await world.client.tasks({ since: inAnHour() })).toHaveLength(0);
});

it('the light client sends numbers and timestamps', async () => {
  const bodies: unknown[] = [];
  const fetch = async (_: string, { body }: RequestInit) => {
    bodies.push(JSON.parse(body as string));
    return Response.json({ id: 'a' });
  };
  const client = createClient({ url: 'http://127.0.0.1', fetch, requestTimeoutMs: MINUTE });
  const deadlineAt = Temporal.Instant.from('2030-01-02T03:04:05.678901Z');
  await client.submit('pack', {}, { unique: { key: 'a', debounceMs: MINUTE }, deadlineAt });
  await client.run({ deadlineMs: HOUR, tasks: [{ capability: 'pack', delayMs: MINUTE }] });
  expect(bodies).toMatchObject([
    { unique: { debounce_ms: 60_000 }, deadline_at: '2030-01-02T03:04:05.678Z' },
    { deadline_ms: HOUR_MS, tasks: [{ delay_ms: 60_000 }] },
  ]);
});

it.each([capability, contract])('a definition has its durations in ms', (define) => {
  const { options } = define('pack', { timeoutMs: MINUTE, expirationMs: HOUR, breaker: { openMs: MINUTE } });
  expect(options).toEqual({ timeoutMs: 60_000, expirationMs: HOUR_MS, breaker: { openMs: 60_000 } });
});

/** The time that passes on the world's clock until the promise settles, in whole minutes. */
async function minutesUntil(promise: Promise<unknown>): Promise<number> {
  const start = world.clock.now();
  await world.until(promise, duration('P1D'));
  return Math.round((world.clock.now() - start) / 60_000);
}

it.each<[string, (flow: Flow) => Promise<unknown>]>([
  ['a sleep', (flow) => flow.sleep('wait', HOUR)],
  ['a sleep until a time', (flow) => flow.sleep('wait', inAnHour())],
  ['a wait for an event', (flow) => flow.event('paid', { expiresMs: HOUR })],
  ['a wait for a message', (flow) => flow.inbox('notes').receive({ expiresMs: HOUR })],
  ['an approval', (flow) => flow.approval('review', { expiresMs: HOUR })],
  ['a vote', (flow) => flow.vote('choose', 'Ship it?', { voters: ['bob'], timeoutMs: HOUR })],
  ['a delayed task', (flow) => flow.task('pack', 'pack', {}, { delayMs: HOUR })],
])('%s of a workflow ends on time', async (_, wait) => {
  const waiting = workflow('order', async (_input, flow) => {
    await wait(flow);
    return null;
  });
  await agent('ann', [waiting, capability('pack').handle(() => null)]).start(world.client);
  expect(await minutesUntil(world.client.result(await world.client.submit('order')))).toBe(60);
});

it('a wait for a result times out', async () => {
  const result = world.client.result(await world.client.submit('pack'), { timeoutMs: HOUR });
  expect(await minutesUntil(expect(result).rejects.toMatchObject({ code: 'WAIT_TIMEOUT' }))).toBe(60);
});

it('a request times out', async () => {
  const slow = capability('pack').handle(() => world.sleep(HOUR).then(() => null));
  await agent('ann', slow).start(world.client);
  const reply = world.client.request('ann', 'pack', {}, { timeoutMs: MINUTE });
  expect(await minutesUntil(expect(reply).rejects.toMatchObject({ code: 'REQUEST_TIMEOUT' }))).toBe(1);
});

it('a lock expires after its extension', async () => {
  const { locks } = world.client;
  const held = await locks.acquire('env:production', { ttlMs: MINUTE });
  await held.extend(duration('PT2M'));
  expect(await minutesUntil(locks.acquire('env:production', { waitMs: HOUR }))).toBe(2);
});

it('an error asks for its delay in ms', () => {
  expect(new RetryAfterError('busy', MINUTE).retryAfterMs).toBe(60_000);
});
