// context.emit() and client.stream(), in memory on virtual time.

import { z } from 'zod';
import { MAX_CHUNK_BYTES } from '../../../../src/core/data/output/contract.js';
import { GRACE_MS } from '../../../../src/core/queue/attempt/grace.js';
import type { Context } from '../../../../src/core/worker/attempt/context.js';
import { agent, capability, type Offer, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { chunksOf, entriesOf, entriesWithCuts, outline } from './reading.js';

let w: ManualWorld;
let stop: (() => Promise<void>) | undefined;
beforeEach(async () => {
  w = await ManualWorld.open();
});
afterEach(async () => {
  await w.until(stop?.() ?? Promise.resolve());
  await w.close();
});

const pause = (ms = 200) => new Promise<void>((resolve) => w.clock.after(ms, resolve));
const handler = (code: (context: Context) => unknown, name = 'write') =>
  capability(name).handle(async (_, context) => ((await code(context)) ?? null) as null);
const fatal = (): Error => Object.assign(new Error('it broke'), { retryable: false });

/** Submits a task for the first offer. */
async function submit(...offers: Offer[]) {
  const running = await w.until(agent('ann', offers, { concurrency: 1 }).start(w.client));
  stop = () => running.stop();
  return w.until(w.client.submit(offers[0]!.name));
}
/** What a reader sees that follows the task from its start. */
const follow = async (...offers: Offer[]) => w.until(entriesOf(w.client, await submit(...offers)));

describe('a plain handler', () => {
  it('streams typed chunks before it ends', async () => {
    const write = capability('write', { chunk: z.object({ text: z.string() }) });
    let finish!: (value: null) => void;
    await submit(
      write.handle(async (input, { emit }) => {
        if (input !== 'go') return null;
        await emit({ text: 'hello' });
        return new Promise<null>((resolve) => (finish = resolve));
      }),
    );
    const task = await w.until(w.client.submit(write, 'go'));
    const reader = w.client.stream(task);
    const first = (await w.until(reader.next(), 500)).value!;
    expect(first.type === 'chunk' && first.data.text).toBe('hello');
    finish(null);
    const end = { type: 'end', task: task.id, cursor: first.cursor, state: 'completed' };
    expect((await w.until(reader.next(), 500)).value).toEqual(end);
  });

  it('discards a failed attempt, even if the retry emits nothing', async () => {
    const task = await submit(
      handler(async ({ emit, attempt }) => {
        if (attempt > 1) return;
        await emit('wrong');
        throw new Error('try again');
      }),
    );
    expect(outline(await w.until(entriesOf(w.client, task)))).toEqual(['wrong', 'RESET', 'END']);
    expect(outline(await w.until(entriesOf(w.client, task)))).toEqual(['END']);
  });

  it('emits nothing twice after a suspension', async () => {
    const code = async ({ emit, sleep, once }: Context) => {
      await emit('a');
      await once('effect', () => emit('b'));
      await emit('c');
      await sleep('nap', 60_000);
      await emit('d');
    };
    expect(outline(await follow(handler(code)))).toEqual(['a', 'b', 'c', 'd', 'END']);
  });

  it.each([[['a', 'x']], [['a']], [[]]])(
    'replaces its chunks if it emits %j after a suspension and a retry',
    async (second) => {
      const code = async ({ emit, sleep, attempt }: Context) => {
        for (const chunk of attempt === 1 ? ['a', 'b'] : second) await emit(chunk);
        await sleep('nap', 60_000);
        if (attempt === 1) throw new Error('try again');
      };
      expect(outline(await follow(handler(code)))).toEqual(['a', 'b', 'RESET', ...second, 'END']);
    },
  );

  it('keeps the chunks of the handler that handed the task off', async () => {
    const first = handler(async ({ emit, handOff }) => {
      await emit('first');
      await handOff('second', { reason: 'knows better' });
    });
    const second = handler(({ emit }) => emit('second'), 'second');
    expect(outline(await follow(first, second))).toEqual(['first', 'second', 'END']);
  });

  it('keeps what it emitted before its death, and ends with the error', async () => {
    const entries = await follow(handler(({ emit }) => emit('partial').then(() => Promise.reject(fatal()))));
    expect(entries).toMatchObject([{ data: 'partial' }, { state: 'dead', error: { message: 'it broke' } }]);
  });

  it('keeps what it emitted before a cancellation, and can emit no more', async () => {
    let refusal: unknown;
    const task = await submit(
      handler(async ({ emit, once }) =>
        once('loop', async () => {
          try {
            for (;;) await emit('x').then(() => pause());
          } catch (error) {
            refusal = error;
            throw error;
          }
        }),
      ),
    );
    await w.advance(500);
    await w.until(w.client.cancel(task));
    await w.advance(500);
    const entries = await w.until(entriesOf(w.client, task));
    expect([outline(entries), entries.at(-1), refusal]).toMatchObject([
      ['x', 'x', 'x', 'END'],
      { state: 'cancelled' },
      { code: 'TASK_CANCELLED' },
    ]);
  });

  it('lends its slot to a task whose stream it reads', async () => {
    const relay = handler(async ({ emit, client }) => {
      for await (const entry of client.stream(await client.submit('inner')))
        if (entry.type === 'chunk') await emit(`relayed ${entry.data}`);
    });
    const inner = handler(({ emit }) => emit('x'), 'inner');
    expect(outline(await follow(relay, inner))).toEqual(['relayed x', 'END']);
  });
});

describe('a workflow', () => {
  it('resets only the step that is retried', async () => {
    let runs = 0;
    const flow = workflow('flow', async (_, { step, context: { emit } }) => {
      await emit('begin');
      await step('one', () => emit('one'));
      await step('two', async () => {
        await emit(`two ${++runs}`);
        await pause();
        if (runs === 1) throw new Error('try again');
      });
      await emit('done');
    });
    const entries = await follow(flow);
    expect(outline(entries)).toEqual(['begin', 'one', 'two 1', 'RESET', 'two 2', 'done', 'END']);
    expect(entries.slice(1, 3)).toMatchObject([{ step: 'one' }, { step: 'two', attempt: 1 }]);
  });

  it.each([
    ['runs them again', true, ['a', 'one', 'b', 'two 2', 'c']],
    ['does not reach them again', false, ['a', 'one', 'b', 'c']],
  ])('discards the steps after a restored one if it %s', async (_, repeats, expected) => {
    let runs = 0;
    let isRestored = false;
    const task = await submit(
      workflow('flow', async (_, { step, approval, context: { emit } }) => {
        await emit('a');
        await step('one', () => emit('one'));
        await emit('b');
        if (!isRestored || repeats) await step('two', () => emit(`two ${++runs}`));
        await emit('c');
        await approval('publish');
      }),
    );
    const reading = entriesOf(w.client, task);
    await w.advance(5000);
    isRestored = true;
    await w.until(w.client.workflows.restoreCheckpoint(task.id, 'one'));
    await w.advance(5000);
    await w.until(w.client.approve(task));
    expect(chunksOf(await w.until(reading))).toEqual(expected);
  });

  it('keeps the chunks of a parallel step that are interleaved with discarded ones', async () => {
    let runs = 0;
    const flow = workflow('flow', async (_, { step, context: { emit } }) => {
      const speak = async (name: string, fails: boolean) => {
        for (const n of [1, 2]) await emit(`${name}${n}`).then(() => pause());
        if (fails) throw new Error('try again');
      };
      await Promise.all([step('a', () => speak('a', ++runs === 1), { retry: {} }), step('b', () => speak('b', false))]);
    });
    const entries = await follow(flow);
    expect(outline(entries)).toEqual(['a1', 'b1', 'a2', 'b2', 'RESET', 'a1', 'a2', 'END']);
    expect(chunksOf(entries)).toEqual(['b1', 'b2', 'a1', 'a2']);
  });

  it('keeps the order if its code emits the time between steps', async () => {
    const flow = workflow('flow', async (_, { step, sleep, context: { emit, once } }) => {
      for (const n of [1, 2]) {
        await emit(`part ${n} at ${w.clock.now()}`);
        await (n === 1 ? step : once)(`text ${n}`, () => emit(`text ${n}`));
        await sleep(`nap ${n}`, 60_000);
      }
    });
    const [one, two] = ['part 1', 'part 2'].map((text) => expect.stringContaining(text));
    expect(outline(await follow(flow))).toEqual([one, 'text 1', two, 'text 2', 'END']);
  });

  it.each([[['x']], [['x', 'y', 'z']]])('loses no chunk if a replay emits %j before a step', async (second) => {
    const flow = workflow('flow', async (_, { step, sleep, context: { emit, attempt } }) => {
      for (const chunk of attempt === 1 ? ['a', 'b'] : second) await emit(chunk);
      await step('one', () => emit('one'));
      await emit('c');
      await step('two', () => emit('two'));
      await sleep('nap', 60_000);
    });
    expect(chunksOf(await follow(flow)).sort()).toEqual(['c', 'one', 'two', ...second]);
  });

  it('does not emit again while compensation replays its code', async () => {
    const task = await submit(
      workflow('flow', async (_, { step, context: { emit } }) => {
        await emit('a');
        await step('book', () => emit('booked'), { undo: (_, context) => context.emit('undone') });
        throw fatal();
      }),
    );
    expect(outline(await w.until(entriesOf(w.client, task, { tree: true })))).toEqual(['a', 'booked', 'undone', 'END']);
  });

  it.each([
    ['returns after a cancellation', 'chunk', true],
    ['returns without noticing that its chunk was refused', 'x'.repeat(MAX_CHUNK_BYTES), false],
  ])('undoes a step that emits and %s', async (_, chunk, cancels) => {
    const undone: unknown[] = [];
    const task = await submit(
      workflow('flow', async (_, { step, context: { id, emit } }) => {
        const book = async () => {
          void emit(chunk);
          await pause();
          if (cancels) await w.client.cancel(id);
          await pause();
          return 'booking';
        };
        await step('book', book, { undo: (result) => void undone.push(result) });
      }),
    );
    await w.until(entriesOf(w.client, task, { tree: true }));
    await w.until(pause(60_000));
    expect(undone).toEqual(['booking']);
  });

  it('repeats a step with undo that returns between two attempts, and reports no gap', async () => {
    const flow = workflow(
      capability('flow', { timeoutMs: 1000, retry: { base_ms: 60_000 } }),
      async (_, { step, context: { emit, attempt } }) => {
        const book = async () => {
          await emit(`booking ${attempt}`);
          if (attempt === 1) await pause(GRACE_MS + 1100);
        };
        await step('book', book, { undo: () => undefined });
      },
    );
    expect(chunksOf(await follow(flow))).toEqual(['booking 2']);
  });

  it('refuses a chunk from code that has outlived its step', async () => {
    const task = await submit(
      workflow('flow', async (_, { step, context: { emit } }) => {
        let late!: Promise<unknown>;
        await step('one', () => {
          late = pause().then(() => emit('late').catch((error) => error.message));
        });
        return late;
      }),
    );
    expect(await w.until(w.client.result(task))).toMatch(/Step 'one' has ended/);
  });
});

describe('a reader', () => {
  it('gets the first chunks of a step or after a silence within 20 ms, and a steady stream in batches within 60 ms', async () => {
    const speak = async ({ emit }: Context) => {
      for (let n = 0; n < 100; n++) {
        await emit({ n, at: w.clock.now() });
        await pause(n < 90 ? 10 : 1000);
      }
    };
    const task = await submit(
      workflow('flow', async (_, { step, context }) => {
        for (const name of ['one', 'two']) await step(name, () => speak(context));
      }),
    );
    const seen: { n: number; delay: number; readAt: number }[] = [];
    const read = async () => {
      for await (const entry of w.client.stream(task)) {
        if (entry.type !== 'chunk') continue;
        const { n, at } = entry.data as { n: number; at: number };
        seen.push({ n, delay: w.clock.now() - at, readAt: w.clock.now() });
      }
    };
    await w.until(read());
    const longest = (some: typeof seen) => Math.max(...some.map(({ delay }) => delay));
    expect(seen).toHaveLength(200);
    expect(longest(seen.filter(({ n }) => n < 3 || n > 90))).toBeLessThanOrEqual(20);
    expect(longest(seen)).toBeLessThanOrEqual(60);
    expect(new Set(seen.map(({ readAt }) => readAt)).size).toBeLessThan(65);
  });

  const parent = handler(async ({ emit, client }) => {
    await emit('parent');
    await pause();
    return (await client.submit('child', 1)).id;
  });
  const child = capability('child').handle(async (depth, { emit, client }) => {
    await pause(10_000);
    await emit(`child ${depth}`);
    if (depth === 1) await client.submit('child', 2);
    return null;
  });

  it('follows a tree until its last task has ended, and a subtree without the rest', async () => {
    const task = await submit(parent, child);
    const tree = await w.until(entriesWithCuts(w.client, task, { tree: true }));
    expect(outline(tree)).toEqual(['parent', 'child 1', 'child 2', 'END']);
    const below = await w.until(entriesOf(w.client, await w.client.result(task), { tree: true }));
    expect(outline(below)).toEqual(['child 1', 'child 2', 'END']);
    expect(outline(await w.until(entriesOf(w.client, task)))).toEqual(['parent', 'END']);
  });

  it('follows a run as a tree', async () => {
    await submit(handler(({ emit, key }) => emit(key).then(() => key === 'b' && Promise.reject(fatal()))));
    const tasks = [
      { key: 'a', capability: 'write' },
      { key: 'b', capability: 'write', after: ['a'] },
    ];
    const { id } = await w.until(w.client.run({ tasks }));
    const entries = await w.until(entriesOf(w.client, id, { tree: true }));
    expect(entries).toMatchObject([{ data: 'a' }, { data: 'b' }, { task: id, state: 'dead' }]);
    await expect(entriesOf(w.client, id)).rejects.toThrow(/read one of them, or the whole run with 'tree'/);
  });

  it('is told that chunks have expired, and about a wrong task or cursor', async () => {
    const task = await submit(handler(({ emit }) => emit('x')));
    const [{ cursor }] = (await w.until(entriesOf(w.client, task))) as unknown as [{ cursor: string }];
    const failure = (id: unknown, after?: string) =>
      w.until(entriesOf(w.client, id, { after }).catch(({ code }) => code));
    expect([await failure('nope'), await failure(task, '?'), await failure(task, 'zzzzzzzzzz')]).toEqual([
      'TASK_NOT_FOUND',
      'INVALID_INPUT',
      'OUTPUT_GONE',
    ]);
    await w.advance(3_700_000);
    expect(await failure(task)).toBe('OUTPUT_GONE');
    expect(outline(await w.until(entriesOf(w.client, task, { after: cursor })))).toEqual(['END']);
  });

  it('stops when its signal aborts', async () => {
    const controller = new AbortController();
    const reading = entriesOf(w.client, await w.until(w.client.submit('nobody')), { signal: controller.signal });
    const stopped = reading.catch((error) => error);
    await w.advance(100);
    controller.abort('enough');
    expect(await w.until(stopped, 100)).toBe('enough');
  });
});

describe('a refused chunk', () => {
  it.each([
    ['x'.repeat(MAX_CHUNK_BYTES - 1), 'OUTPUT_TOO_LARGE'],
    [undefined, 'INVALID_INPUT'],
    [new Map(), 'INVALID_INPUT'],
  ])('rejects, and the handler may continue (%#)', async (chunk, code) => {
    const entries = await follow(
      handler(async ({ emit }) => {
        try {
          await emit(chunk);
        } catch (error) {
          await emit((error as { code: string }).code);
        }
      }),
    );
    expect(entries).toMatchObject([{ data: code }, { state: 'completed' }]);
  });

  it('fails the task if the handler ignores the promise', async () => {
    const write = capability('write', { chunk: z.string() }).handle((_, { emit }) => {
      void emit(1);
      return null;
    });
    expect(await follow(write)).toMatchObject([{ state: 'dead', error: { code: 'INVALID_INPUT' } }]);
  });

  it('ends a task that exceeds its limit, with every accepted chunk stored', async () => {
    const entries = await follow(
      handler(async ({ emit }) => {
        for (;;) await emit('x'.repeat(MAX_CHUNK_BYTES - 34));
      }),
    );
    expect(entries).toHaveLength(129);
    expect(entries.at(-1)).toMatchObject({ error: { message: expect.stringContaining('MUSTER_STREAM_MAX_BYTES') } });
  });
});

describe('the chunks that a task emits before it submits another', () => {
  const child = handler(({ emit }) => emit('below'), 'child');
  const around = (submitChild: (context: Context) => Promise<unknown>) =>
    handler(async (context) => {
      void context.emit('top');
      await submitChild(context);
      await pause();
    });
  const parents = {
    'flow.task()': workflow('write', async (_, flow) => {
      await flow.context.emit('top');
      await flow.task('one', 'child');
    }),
    'subtask()': around(({ subtask }) => subtask('one', 'child')),
    'subtasks()': around(({ subtasks }) => subtasks('all', 'child', [{}])),
    'client.submit()': around(({ client }) => client.submit('child')),
    'client.run()': around(({ client }) => client.run({ tasks: [{ capability: 'child' }] })),
  };

  it.each(Object.entries(parents))('precede those of the other task, with %s', async (_, parent) => {
    const running = await w.until(agent('ann', [parent, child], { concurrency: 2 }).start(w.client));
    stop = () => running.stop();
    const task = await w.until(w.client.submit('write'));
    expect(outline(await w.until(entriesOf(w.client, task, { tree: true })))).toEqual(['top', 'below', 'END']);
  });

  it('are ordered like its log lines', async () => {
    const parent = handler(async ({ log, client }) => {
      log.info('top');
      await client.submit('child');
      await pause();
    });
    const offers = [parent, handler(({ log }) => log.info('below'), 'child')];
    const running = await w.until(agent('ann', offers, { concurrency: 2 }).start(w.client));
    stop = () => running.stop();
    const task = await w.until(w.client.submit('write'));
    const messages: string[] = [];
    const read = async () => {
      for await (const { message } of w.client.logs(task, { tree: true, follow: true })) messages.push(message);
    };
    await w.until(read());
    expect(messages).toEqual(['top', 'below']);
  });
});
