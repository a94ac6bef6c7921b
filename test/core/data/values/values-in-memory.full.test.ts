// Large values in memory, with small limits. Invariant: every reader receives the value that was written, whatever its
// size, and the task store holds only a reference to one above its threshold.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { agent, capability, connect, type Offer, workflow } from 'muster';
import { z } from 'zod';
import type { Client } from '../../../../src/app/client/client.js';
import type { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import type { WorkflowStep } from '../../../../src/core/workflows/histories/contract.js';
import { readTimeline } from '../../../../src/core/workflows/histories/view.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../../support/eventually.js';
import { entriesOf, outline } from '../output/reading.js';

const [THRESHOLD, MAX_PAYLOAD, MAX_ONCE, MAX_VALUE] = [2048, 8192, 65_536, 100_000];
const settings = {
  MUSTER_BLOB_THRESHOLD: THRESHOLD,
  MUSTER_MAX_PAYLOAD: MAX_PAYLOAD,
  MUSTER_MAX_VALUE: MAX_VALUE,
  MUSTER_LOG_LEVEL: 'silent',
};
const LARGE = 'x'.repeat(70_000);
const RETRIED = { retry: { base_ms: 1 }, breaker: false } as const;

let client: Client;
const running: { stop(): Promise<unknown> }[] = [];
beforeEach(async () => {
  client = await connect({ memory: true, settings });
});
afterEach(async () => {
  for (const each of running.splice(0)) await each.stop();
  await client.close();
});

const offer = async (...offers: Offer[]) =>
  running.push(await agent('ann', offers, { concurrency: 100 }).start(client));
const blobs = () => (client.instance.ports.blobStore as MemoryBlobStore).blobs;
const bytesOf = (value: unknown) => Buffer.byteLength(JSON.stringify(value));
const final = (message: string) => Object.assign(new Error(message), { retryable: false });
const echo = capability('echo').handle((input) => input);
const letters = () => DeadLetters.of(client.instance);
const timeline = async (id: string) => {
  const { ports } = client.instance;
  return (await readTimeline(ports, (await ports.workflows.find(id))!, 0, 100)).items;
};

/** Calls of the returned function resolve together, with the last of `count`. */
function gate(count: number): () => Promise<void> {
  const waiting: (() => void)[] = [];
  return () =>
    new Promise((resolve) => {
      if (waiting.push(resolve) === count) for (const each of waiting) each();
    });
}

/** A string whose JSON has about one of the limits in bytes, alone or in data that looks like a reference. */
const values = fc
  .record({
    around: fc.constantFrom(10, THRESHOLD, MAX_PAYLOAD - 200, MAX_PAYLOAD, MAX_ONCE),
    off: fc.oneof(fc.integer({ min: -4, max: 0 }), fc.integer({ min: -8, max: 150 })),
    letter: fc.constantFrom('x', 'ü', '😀', '"', '\ud800'),
    isDisguised: fc.boolean(),
  })
  .map(({ around, off, letter, isDisguised }) => {
    const text = letter.repeat(Math.floor((around + off) / (bytesOf(letter) - 2)));
    const ref = { blob: 'a/b/c', size: 1, sha256: '0'.repeat(64) };
    return isDisguised ? { ...ref, text, output_blob: ref, parameters_blob: ref } : text;
  });

it('gives every reader the value that was written', async () => {
  let made = 0;
  const make = (value: unknown) => {
    made += 1;
    return value;
  };
  await offer(
    echo,
    capability('after').handle(async (_, context) => (await context.dependencies()).first),
    capability('effect', RETRIED).handle(async (input, context) => {
      const kept = await context.once('paid', () => make(input));
      if (context.attempt === 1) throw new Error('again');
      return kept;
    }),
    workflow(capability('steps', RETRIED), async (input, flow) => {
      const seen = [await flow.step('code', () => make(input)), await flow.task('task', 'echo', input)];
      seen.push(await flow.event('go'));
      // A failed attempt leaves no cached history, so the next one reads these steps from the store.
      if (flow.context.attempt === 1) throw new Error('again');
      return seen.map((each) => JSON.stringify(each) === JSON.stringify(input));
    }),
  );
  const check = async (value: unknown): Promise<void> => {
    const first = { key: 'first', capability: 'echo', parameters: value as never };
    const { tasks } = await client.run({ tasks: [first, { capability: 'after', after: ['first'] }] });
    const [effect, steps] = await Promise.all([client.submit('effect', value), client.submit('steps', value)]);
    await client.workflows.send(steps, 'go', value);
    for (const task of [...tasks, effect]) expect(await client.result(task)).toEqual(value);
    expect(await client.result(steps)).toEqual([true, true, true]);
    expect(await client.task(tasks[0]!)).toMatchObject({ parameters: value, result: value });

    const stored = (await client.instance.ports.tasks.find(tasks[0]!))!;
    const bytes = bytesOf(value);
    expect(stored.result_blob?.size).toBe(bytes > THRESHOLD ? bytes : undefined);
    if (bytes > MAX_PAYLOAD) expect(stored.parameters_blob?.size).toBe(bytes);
    if (bytes < MAX_PAYLOAD - 200) expect(stored.parameters).toEqual(value);
    const sizes = (await timeline(steps.id)).flatMap((step) => step.output_blob?.size ?? []);
    expect(sizes).toEqual(bytes > THRESHOLD ? [bytes, bytes, bytes] : []);
  };
  // Concurrently, since each sample waits for its retries.
  const samples = await fc.sample(values, { numRuns: 40 });
  await Promise.all(samples.map(check));
  expect(made).toBe(2 * samples.length);
});

it('keeps the types of a large step result and once() value', async () => {
  const value = { text: LARGE, map: new Map([[1, 2n]]) };
  await offer(
    workflow(capability('typed', RETRIED), async (_, flow) => {
      const seen = [await flow.step('step', () => value), await flow.context.once('once', () => value)];
      if (flow.context.attempt === 1) throw new Error('again');
      return seen.map(({ map }) => String(map.get(1)));
    }),
  );
  expect(await client.result(await client.submit('typed'))).toEqual(['2', '2']);
});

it('recognizes a repeated submission by its plain input', async () => {
  const first = await client.submit('echo', { a: LARGE, b: 1 }, { idempotencyKey: 'k' });
  const joined = await client.submit('echo', { a: LARGE, b: 1 }, { idempotencyKey: 'j', after: [first] });
  for (const [task, options] of [
    [first, { idempotencyKey: 'k' }],
    [joined, { idempotencyKey: 'j', after: [first] }],
  ] as const) {
    expect((await client.submit('echo', { b: 1, a: LARGE }, options)).id).toBe(task.id);
    await expect(client.submit('echo', { a: LARGE, b: 2 }, options)).rejects.toMatchObject({
      code: 'IDEMPOTENCY_CONFLICT',
    });
  }
});

it('rejects values above the limits, and names the setting', async () => {
  const huge = 'x'.repeat(MAX_VALUE);
  const refusal = (setting: string) => ({ code: 'PAYLOAD_TOO_LARGE', message: expect.stringContaining(setting) });
  await offer(
    capability('result').handle(() => huge),
    workflow('step', (_, flow) => flow.step('big', () => huge).then(() => 1)),
  );
  await expect(client.submit('echo', huge)).rejects.toMatchObject(refusal('MUSTER_MAX_VALUE'));
  for (const name of ['result', 'step'])
    expect(await client.outcome(await client.submit(name))).toMatchObject({
      attempt: 1,
      error: refusal('MUSTER_MAX_VALUE'),
    });
  const inline = refusal('cannot use the blob store');
  await expect(client.submit('echo', LARGE, { unique: { key: 'k', debounceMs: 10 } })).rejects.toMatchObject(inline);
  const task = { capability: 'echo', parameters: LARGE };
  await expect(client.schedules.add({ name: 'big', every_ms: 60_000, task })).rejects.toMatchObject(inline);
});

it('reports no gap in the stream after a step with chunks has returned too much', async () => {
  await offer(
    workflow('step', async (_, flow) => {
      const { emit } = flow.context;
      await flow.step('big', () => emit('wrong').then(() => 'x'.repeat(MAX_VALUE))).catch(() => undefined);
      await flow.approval('go');
      await emit('right');
    }),
  );
  const task = await client.submit('step');
  await eventually(
    () => client.task(task),
    (found) => found?.status === 'suspended',
  );
  await client.approve(task);
  await client.result(task);
  expect(outline(await entriesOf(client, task))).toEqual(['right', 'END']);
});

it("copies another tree's result into the history that reads it", async () => {
  await offer(
    echo,
    capability('reader').handle(async (id, context) => {
      const value = await context.result(String(id));
      if (context.attempt === 1) throw final('again');
      return value === LARGE;
    }),
  );
  const source = await client.submit('echo', LARGE);
  const reader = await client.submit('reader', source.id);
  expect(await client.outcome(reader)).toMatchObject({ status: 'dead', error: { message: 'again' } });
  for (const key of blobs().keys()) if (key.includes(`/${source.id}/`)) blobs().delete(key);
  await expect(client.result(source)).rejects.toMatchObject({ code: 'BLOB_MISSING' });
  await (await letters()).replay({ filter: { task: reader.id } });
  expect(await client.result(reader)).toBe(true);
});

it('gives compensation the large input and step result', async () => {
  const undone: unknown[] = [];
  await offer(
    workflow('order', async (input, flow) => {
      await flow.step('book', () => `${input}!`, { undo: (booked) => void undone.push(input, booked) });
      throw final('no');
    }),
  );
  await client.submit('order', LARGE);
  await eventually(
    async () => undone.length,
    (count) => count === 2,
  );
  expect(undone).toEqual([LARGE, `${LARGE}!`]);
});

it('lists a result that fits into MUSTER_MAX_PAYLOAD, unless a threshold is set', async () => {
  await client.close();
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_MAX_PAYLOAD: 2_000_000 } });
  await offer(capability('text').handle((length) => 'x'.repeat(Number(length))));
  for (const length of [1_999_998, 1_999_999]) await client.result(await client.submit('text', length));
  const listed = (await client.tasks()).map(({ result, result_blob }) => [typeof result, result_blob?.size]);
  expect(listed.sort()).toEqual([
    ['string', undefined],
    ['undefined', 2_000_001],
  ]);
});

it('reads one entry of a timeline with its result', async () => {
  await offer(workflow('steps', async (_, flow) => void (await flow.step('big', () => LARGE))));
  const task = await client.submit('steps');
  await client.result(task);
  const [{ output_blob, ...listed }] = (await client.workflows.steps(task)) as [WorkflowStep];
  expect(output_blob?.size).toBe(bytesOf(LARGE));
  expect(await client.workflows.step(task, listed.number)).toEqual({ ...listed, output: LARGE });
  expect(await client.workflows.step(task, listed.number + 1)).toBeUndefined();
  await expect(client.workflows.step(task, 0)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it('fails only the step whose result is too large', async () => {
  await offer(
    workflow('both', async (_, flow) => {
      const steps = [flow.step('huge', () => 'x'.repeat(MAX_VALUE)), flow.step('small', () => 1)];
      return Promise.all(steps.map((step) => step.catch((error) => error.code)));
    }),
  );
  expect(await client.result(await client.submit('both'))).toEqual(['PAYLOAD_TOO_LARGE', 1]);
});

it('undoes a step whose result is too large', async () => {
  const undone: number[] = [];
  await offer(
    workflow('order', async (_, flow) => {
      await flow.step('book', () => 'x'.repeat(MAX_VALUE), { undo: ({ length }) => void undone.push(length) });
      throw final('no');
    }),
  );
  await client.submit('order');
  await eventually(
    async () => undone,
    ({ length }) => length > 0,
  );
  expect(undone).toEqual([MAX_VALUE]);
});

it('continues after a restore to before a step whose result is lost', async () => {
  let runs = 0;
  await offer(
    workflow('lost', async (_, flow) => {
      const { length } = await flow.step('big', () => `${LARGE}${++runs}`);
      if (flow.context.attempt === 1) throw final('no');
      return length;
    }),
  );
  const task = await client.submit('lost');
  await client.outcome(task);
  blobs().delete((await timeline(task.id))[0]!.output_blob!.blob);
  await (await letters()).replay({ filter: { task: task.id } });
  expect(await client.outcome(task)).toMatchObject({ error: { code: 'BLOB_MISSING' } });
  await client.workflows.restoreCheckpoint(task, 0);
  expect([await client.result(task), runs]).toEqual([LARGE.length + 1, 2]);
});

it('loads the result of each of many parallel tasks once', async () => {
  const names = Array.from({ length: 20 }, (_, i) => `part ${i}`);
  const allDone = gate(names.length);
  await offer(
    capability('part').handle(() => allDone().then(() => LARGE)),
    workflow('wide', async (_, flow) => {
      const branch = async (name: string) => {
        await flow.task(name, 'part');
        await flow.sleep(`after ${name}`, 1);
      };
      await Promise.all(names.map(branch));
    }),
  );
  const reads = jest.spyOn(blobs(), 'get');
  await client.result(await client.submit('wide'));
  const results = new Set((await client.tasks({ capability: 'part' })).map((task) => task.result_blob!.blob));
  // A write looks for an earlier value, and finds none.
  const found = reads.mock.calls.filter(([key], i) => results.has(key) && reads.mock.results[i]!.value !== undefined);
  expect(found).toHaveLength(names.length);
});

it('prints the documented output of the example', async () => {
  const [file, page] = ['examples/large-result.mjs', 'docs/guides/large-values.md'].map((path) =>
    resolve(__dirname, '../../../..', path),
  );
  const { stdout } = await promisify(execFile)(process.execPath, [file!], {
    env: { MUSTER_LOG_LEVEL: 'silent' },
    cwd: tmpdir(),
  });
  for (const quoted of [readFileSync(file!, 'utf8'), stdout])
    expect(readFileSync(page!, 'utf8')).toContain(`\n${quoted}\`\`\``);
});

describe('a dead letter with a large input', () => {
  const input = z.object({ text: z.string(), ok: z.boolean() });
  const strict = capability('strict', { input }).handle(({ text, ok }) => {
    if (!ok) throw final('no');
    return text.length;
  });
  const die = async () => {
    await offer(strict);
    const { id } = await client.submit('strict', { text: LARGE, ok: false });
    await client.outcome(id);
    return id;
  };

  it('is shown, edited and replayed', async () => {
    const id = await die();
    const all = await letters();
    const opened = await all.show(id);
    expect(opened.payload).toEqual({ text: LARGE, ok: false });
    expect(await all.plan({ filter: { task: id } })).toMatchObject([{ deed: 'redrive' }]);
    await all.edit(opened, { text: `${LARGE}y`, ok: true });
    await all.replay({ filter: { task: id } });
    expect(await client.result(id)).toBe(LARGE.length + 1);
    expect((await client.instance.ports.tasks.body(id))!.length).toBeLessThan(1000);
  });

  it('is exported with its input, for another installation', async () => {
    const id = await die();
    const lines: string[] = [];
    await (await letters()).export({}, (line) => void lines.push(`${JSON.stringify(line)}\n`));
    await running.pop()!.stop();
    await client.close();
    client = await connect({ memory: true, settings });
    await offer(capability('strict').handle((given) => given));
    const all = await letters();
    expect(await all.import(Readable.from(lines))).toMatchObject({ imported: 1, bad: [] });
    await all.replay({ filter: { task: id } });
    expect(await client.result(id)).toEqual({ text: LARGE, ok: false });
  });

  it.each([
    ['BLOB_MISSING', (key: string) => blobs().delete(key)],
    ['BLOB_CORRUPT', (key: string) => blobs().set(key, [Buffer.from('{}')])],
  ])('fails with %s, and can be given a new input', async (code, damage) => {
    const { id } = await client.submit('strict', { text: LARGE, ok: true });
    damage((await client.tasks())[0]!.parameters_blob!.blob);
    await offer(strict);
    expect(await client.outcome(id)).toMatchObject({ status: 'dead', attempt: 1, error: { code } });
    const all = await letters();
    expect(await all.plan({ filter: { task: id } })).toMatchObject([{ deed: 'refuse' }]);
    await all.edit(await all.show(id), { text: 'new', ok: true });
    await all.replay({ filter: { task: id } });
    expect(await client.result(id)).toBe(3);
  });
});
