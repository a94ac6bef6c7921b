// The recipes of docs/guides/recipes.md do what that page says.
import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createOpenAI } from '@ai-sdk/openai';
import { agent, type RunningAgent } from 'muster';
import { ManualClock, ManualWorld } from 'muster/testing';
import { type BatchApi, batchSummaries } from '../../examples/recipes/batch-tier.js';
import { batchedInserts } from '../../examples/recipes/batching.js';
import { payouts, submitPayout } from '../../examples/recipes/encryption.js';
import { flexSummaries } from '../../examples/recipes/flex-tier.js';
import { importWorkflow } from '../../examples/recipes/last-failure.js';
import { inThread } from '../../examples/recipes/worker-thread.js';

const RECIPES = join(__dirname, '../../examples/recipes');
const HOUR_MS = 3_600_000;

let world: ManualWorld;
const agents: RunningAgent[] = [];
beforeEach(async () => {
  // The price data has flex rates only from October 2026.
  world = await ManualWorld.open(new ManualClock(Date.UTC(2026, 10)));
});
afterEach(async () => {
  for (const running of agents.splice(0)) await world.until(running.stop());
  await world.close();
});

async function offer(handler: Parameters<typeof agent>[1]): Promise<void> {
  agents.push(await agent('worker', handler, { concurrency: 3 }).start(world.client));
}
const resultOf = (task: { id: string }) => world.until(world.client.result(task.id));

it('the page quotes every recipe whole', () => {
  const page = readFileSync(join(__dirname, '../../docs/guides/recipes.md'), 'utf8');
  for (const file of readdirSync(RECIPES)) expect(page).toContain(readFileSync(join(RECIPES, file), 'utf8'));
});

describe('batching', () => {
  it('retries every task of a failed batch', async () => {
    const sizes: number[] = [];
    const insertMany = async (rows: unknown[]) => {
      if (sizes.push(rows.length) === 1) throw new Error('The database is down');
    };
    await offer(batchedInserts(insertMany, { size: 3, waitMs: HOUR_MS }));
    const tasks = await Promise.all([1, 2, 3].map((row) => world.client.submit('insert', { row })));
    for (const task of tasks) await resultOf(task);
    expect(sizes).toEqual([3, 3]);
  });

  it('sends a batch that does not fill up', async () => {
    const database = new EventEmitter();
    const inserted = once(database, 'insert');
    await offer(batchedInserts(async (rows) => void database.emit('insert', ...rows), { waitMs: 0 }));
    const task = await world.client.submit('insert', { row: 1 });
    await world.advance(1000);
    expect(await inserted).toEqual([{ id: task.id, data: { row: 1 } }]);
  });
});

describe('an encrypted field', () => {
  const secret = randomBytes(32);
  const IBAN = 'DE00 1234 5678';

  it('is readable only inside the step', async () => {
    const paid: string[] = [];
    await offer(payouts(secret, async (iban) => ({ number: paid.push(iban), iban })));
    const task = await submitPayout(world.client, secret, 'order-1', IBAN);
    await resultOf(task);
    expect(paid).toEqual([IBAN]);
    const stored = [await world.client.task(task.id), await world.client.workflows.steps(task.id)];
    expect(JSON.stringify(stored)).not.toContain(IBAN);
  });

  it('can be submitted again with its idempotency key', async () => {
    const first = await submitPayout(world.client, secret, 'order-1', IBAN);
    expect(await submitPayout(world.client, secret, 'order-1', IBAN)).toMatchObject({ id: first.id });
  });
});

describe('a handler in a worker thread', () => {
  /** The virtual clock stands still while the thread works. */
  async function startMatch(pattern: string, text: string) {
    await offer(inThread('match', join(RECIPES, 'match.mjs')));
    const exited = once(process, 'worker').then(([worker]) => once(worker, 'exit'));
    const task = await world.client.submit('match', { pattern, text }, { retry: { max_attempts: 1 } });
    await world.advance(1000);
    return { task, exited };
  }

  it('returns its result', async () => {
    const { task, exited } = await startMatch('a+', 'aa');
    await exited;
    expect(await resultOf(task)).toBe(true);
  });

  it('is ended by its timeout', async () => {
    const { task, exited } = await startMatch('^(a+)+$', `${'a'.repeat(60)}!`);
    await world.advance(60_000);
    await exited;
    expect(await world.until(world.client.outcome(task))).toMatchObject({ reason: 'timeout' });
  });
});

describe('code after the last failure', () => {
  it.each([
    ['runs once after all attempts', 3, {}, ['running', 'load', 'load', 'load', 'failed']],
    ['does not run if a retry succeeds', 1, {}, ['running', 'load', 'load', 'done']],
    ['runs after a deadline', 3, { deadlineMs: 50 }, ['running', 'load', 'failed']],
  ])('%s', async (_, failures, options, expected) => {
    const calls: string[] = [];
    let attempts = 0;
    const load = async () => {
      calls.push('load');
      if (++attempts <= failures) throw new Error('The file is damaged');
    };
    await offer(importWorkflow(load, async (_id, status) => void calls.push(status)));
    await world.client.submit('import', {}, options);
    await world.advance(HOUR_MS);
    expect(calls).toEqual(expected);
  });
});

describe('cheaper tiers', () => {
  function slowBatches(calls: string[]): BatchApi {
    return {
      create: async () => `batch-${calls.push('create')}`,
      result: async () => (calls.push('poll') < 4 ? undefined : { answers: ['Short.'], usd: 0.5 }),
      cancel: async (id) => void calls.push(`cancel ${id}`),
    };
  }

  it('a batch is created and charged once', async () => {
    const calls: string[] = [];
    await offer(batchSummaries(slowBatches(calls)));
    const task = await world.client.submit('summarize-all', ['Long.']);
    expect(await resultOf(task)).toEqual(['Short.']);
    expect(calls).toEqual(['create', 'poll', 'poll', 'poll']);
    expect(await world.client.costs({ root: task })).toMatchObject({ total: { usd: 0.5 } });
  });

  it("a deadline cancels the provider's batch", async () => {
    const calls: string[] = [];
    await offer(batchSummaries(slowBatches(calls)));
    await world.client.submit('summarize-all', ['Long.'], { deadlineMs: 900_000 });
    await world.advance(HOUR_MS);
    expect(calls).toEqual(['create', 'poll', 'cancel batch-1']);
  });

  it('a flex call is charged at the price of its tier', async () => {
    const respond: typeof fetch = async (_, request) => {
      const { model, service_tier } = JSON.parse(String(request?.body));
      const content = [{ type: 'output_text', text: 'Short.', annotations: [] }];
      const output = [{ type: 'message', role: 'assistant', id: 'm', content }];
      const usage = { input_tokens: 1000, output_tokens: 1000 };
      return Response.json({ id: 'r', created_at: 1, model, service_tier, output, usage });
    };
    await offer(
      flexSummaries(createOpenAI({ apiKey: 'test', baseURL: 'http://127.0.0.1/v1', fetch: respond })('gpt-5')),
    );
    const task = await world.client.submit('summarize', 'Long.');
    expect(await resultOf(task)).toBe('Short.');
    const { total } = await world.client.costs({ root: task });
    expect(total.usd).toBeCloseTo(0.005625, 6); // Half of the standard price.
  });
});
