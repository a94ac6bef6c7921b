// The locks of workflows on a virtual clock: sections across waits, retries and replays, lost locks, and deadlocks.
import { agent, capability, type Flow, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import type { SubmitOptions } from '../../../src/app/client/client.js';
import type { Offer } from '../../../src/core/worker/capability.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';

jest.setTimeout(120_000);

const LOCK = 'env:production';
const ONCE = { retry: { max_attempts: 1 } } as const;

let world: ManualWorld;
let running: { stop(): Promise<unknown> };
let did: string[];
beforeEach(async () => {
  world = await ManualWorld.open();
  did = [];
});
afterEach(async () => {
  await world.until(running.stop());
  await world.close();
});

const offer = async (...offers: Offer[]): Promise<void> => {
  running = await agent('ops', offers).start(world.client);
};
const submit = async (name: string, input: unknown = {}, options: SubmitOptions = {}) =>
  (await world.client.submit(name, input as never, options)).id;
const outcome = (id: string) => world.until(world.client.outcome(id), 120_000);
const statusOf = async (id: string) => (await world.client.task(id))?.status;
const holders = async (lock = LOCK) => (await world.client.locks.get(lock))?.holders.map(({ task }) => task) ?? [];
const record = (flow: Flow, name: string, who: unknown = '') => flow.step(name, () => did.push(`${name}${who}`));
const replay = async (id: string): Promise<void> => {
  await world.advance(3000);
  const letters = await DeadLetters.of(world.client.instance);
  await world.until(letters.replay({ filter: { task: id } }));
};
/** A workflow that holds the lock until it receives the event 'go'. */
const gate = workflow('gate', (_, flow) => flow.context.lock(LOCK, () => flow.event('go')));
const closeGate = async (): Promise<() => Promise<unknown>> => {
  const id = await submit('gate');
  await world.advance(2000);
  return () => world.client.workflows.send(id, 'go', null);
};

it.each<[string, (flow: Flow) => Flow['context']['lock']]>([
  ['context.lock', (flow) => flow.context.lock],
  ['client.locks.acquire', (flow) => (lock, work) => flow.context.client.locks.acquire(lock, work)],
])('%s excludes others across a suspension, and waiters suspend too', async (_, lockOf) => {
  await offer(
    workflow('deploy', (n, flow) =>
      lockOf(flow)(LOCK, async ({ token }) => {
        await record(flow, 'begin', n);
        await flow.sleep('warm up', 5000);
        await record(flow, 'end', n);
        return token;
      }),
    ),
  );
  const ids = [await submit('deploy', 1), await submit('deploy', 2)];
  await world.advance(3000);
  expect(await Promise.all(ids.map(statusOf))).toEqual(['suspended', 'suspended']);
  expect(await world.client.locks.list()).toMatchObject([{ holders: [{ task: ids[0] }], line: [{ task: ids[1] }] }]);
  const [first, second] = [await outcome(ids[0]!), await outcome(ids[1]!)];
  expect(did).toEqual(['begin1', 'end1', 'begin2', 'end2']);
  expect(second.output).toBeGreaterThan(first.output as number);
  expect(await world.client.locks.list()).toEqual([]);
});

it('does not suspend while it holds a lock of its process', async () => {
  await offer(
    workflow('deploy', async (_, flow) => {
      const held = await flow.context.client.locks.acquire(LOCK);
      await flow.sleep('warm up', 5000);
      await held.release();
      await flow.sleep('cool down', 5000);
    }),
  );
  const id = await submit('deploy');
  await world.advance(4000);
  expect([await statusOf(id), await holders()]).toEqual(['running', [id]]);
  await world.advance(4000);
  expect([await statusOf(id), await holders()]).toEqual(['suspended', []]);
});

it('takes no lock when it replays a section that has ended, or a step that took one', async () => {
  await offer(
    gate,
    workflow('deploy', async (_, flow) => {
      await flow.step('inner', async () => {
        await Promise.resolve();
        return flow.context.lock(LOCK, () => did.push('inner'));
      });
      await flow.context.lock(LOCK, () => record(flow, 'section'));
      await flow.sleep('rest', 10_000);
    }),
  );
  const id = await submit('deploy');
  await world.advance(2000);
  await closeGate();
  expect(await outcome(id)).toMatchObject({ status: 'completed' });
  expect(did).toEqual(['inner', 'section']);
});

it.each(['sections', 'task locks'])('keeps its %s while a failed step is retried', async (kind) => {
  const hasTaskLocks = kind === 'task locks';
  await offer(
    workflow('deploy', (n, flow) => {
      const work = async (): Promise<void> => {
        await record(flow, 'begin', n);
        await flow.step('flaky', () => {
          if (flow.context.attempt === 1) throw new Error('not yet');
        });
        await record(flow, 'end', n);
      };
      return hasTaskLocks ? work() : flow.context.lock('env:outer', () => flow.context.lock(LOCK, work));
    }),
    capability('other').handle(() => did.push('other')),
  );
  const ids = [await submit('deploy', 1, hasTaskLocks ? { locks: [LOCK] } : {})];
  await world.advance(20);
  expect(await statusOf(ids[0]!)).toBe('retrying');
  ids.push(await submit('other', {}, { locks: [LOCK] }));
  for (const id of ids) expect(await outcome(id)).toMatchObject({ status: 'completed' });
  expect(did).toEqual(['begin1', 'end1', 'other']);
});

it.each([
  ['only its section has awaited it', false, 'completed', ['post', 'other', 'post']],
  ['another branch has reacted to it', true, 'dead', ['post', 'other', 'fallback']],
])('a failure beside another section, if %s', async (_, hasFallback, status, effects) => {
  await offer(
    workflow('deploy', (_, flow) => {
      const post = () =>
        flow.step('post', () => {
          if (did.push('post') === 1) throw new Error('declined');
        });
      const failing = async (): Promise<void> => {
        const posted = post();
        if (hasFallback) posted.catch(() => undefined).then(async () => void (await record(flow, 'fallback')));
        await posted;
      };
      const other = () => record(flow, 'other').then(() => flow.step('next', () => undefined));
      return Promise.all([flow.context.lock(LOCK, failing), flow.context.lock('env:staging', other)]);
    }),
  );
  expect(await outcome(await submit('deploy'))).toMatchObject({ status });
  expect(did.toSorted()).toEqual(effects.toSorted());
});

it('releases the lock when the code catches the error of a section', async () => {
  await offer(
    workflow('deploy', async (_, flow) => {
      const fails = flow.context.lock(LOCK, () => flow.step('bad', () => Promise.reject(new Error('broken'))));
      const ends = await Promise.allSettled([fails, flow.context.lock(LOCK, () => record(flow, 'second'))]);
      await flow.sleep('rest', 5000);
      return ends.map((end) => (end.status === 'rejected' ? end.reason.message : end.value));
    }),
  );
  const id = await submit('deploy');
  await world.advance(3000);
  expect(await holders()).toEqual([]);
  expect(await outcome(id)).toMatchObject({ output: ['broken', 1] });
});

it('takes the lock again, with a greater token, before a replayed workflow continues its section', async () => {
  const tokens: number[] = [];
  await offer(
    gate,
    workflow('deploy', (_, flow) =>
      flow.context.lock(LOCK, async ({ token }) => {
        await record(flow, 'begin');
        await flow.step('flaky', () => {
          if (tokens.push(token) === 1) throw new Error('broken');
        });
      }),
    ),
  );
  const id = await submit('deploy', {}, ONCE);
  expect(await outcome(id)).toMatchObject({ status: 'dead', error: { message: 'broken' } });
  const open = await closeGate();
  await replay(id);
  await world.advance(5000);
  expect([await statusOf(id), tokens.length]).toEqual(['suspended', 1]);
  await open();
  expect(await outcome(id)).toMatchObject({ status: 'completed' });
  expect(did).toEqual(['begin']);
  expect(tokens[1]).toBeGreaterThan(tokens[0]!);
});

it('compensates without its locks, and runs undone steps under their lock again', async () => {
  await offer(
    gate,
    workflow('deploy', async (_, flow) => {
      const undo = () => flow.context.lock('env:cleanup', async () => did.push(`undo ${await holders('env:cleanup')}`));
      await flow.context.lock(LOCK, () =>
        flow.step('apply', async () => did.push(`apply ${await holders()}`), { undo }),
      );
      await flow.sleep('rest', 5000);
      await flow.step('verify', () => {
        if (did.length === 1) throw new Error('broken');
      });
    }),
  );
  const id = await submit('deploy', {}, ONCE);
  await world.advance(1000);
  const open = await closeGate();
  expect(await outcome(id)).toMatchObject({ status: 'dead' });
  await replay(id);
  await world.advance(5000);
  expect(did).toEqual([`apply ${id}`, `undo ${id}.undo-1`]);
  await open();
  expect(await outcome(id)).toMatchObject({ status: 'completed' });
  expect(did.slice(2)).toEqual([`apply ${id}`]);
});

it('frees the locks of a workflow that is cancelled while it is suspended', async () => {
  await offer(gate);
  const ids = [await submit('gate', {}, { locks: ['env:other'] }), await submit('gate')];
  await world.advance(2000);
  await world.until(world.client.cancel(ids[0]!));
  expect([await holders(), await holders('env:other')]).toEqual([[ids[1]], []]);
});

it('lets shared sections overlap', async () => {
  await offer(workflow('read', (_, flow) => flow.context.lock(LOCK, () => flow.event('go'), { mode: 'shared' })));
  const ids = [await submit('read'), await submit('read')];
  await world.advance(2000);
  expect(await holders()).toEqual(ids);
});

it.each([0, 5000])('rejects with LOCK_HELD after waitMs %i, and the same on replay', async (waitMs) => {
  await offer(
    gate,
    workflow('try', async (_, flow) => {
      const error = await flow.context.lock(LOCK, () => record(flow, 'inside'), { waitMs }).catch((thrown) => thrown);
      await flow.sleep('rest', 5000);
      return error.code;
    }),
  );
  const open = await closeGate();
  const id = await submit('try');
  await world.advance(waitMs + 1000);
  await open();
  expect(await outcome(id)).toMatchObject({ output: 'LOCK_HELD' });
  expect(did).toEqual([]);
});

it('stops waiting when its signal aborts', async () => {
  const abort = new AbortController();
  await offer(
    gate,
    workflow('try', (_, flow) => flow.context.lock(LOCK, () => 'held', { signal: abort.signal }).catch(String)),
  );
  await closeGate();
  const id = await submit('try');
  await world.advance(5000);
  abort.abort(new Error('enough'));
  expect(await outcome(id)).toMatchObject({ output: 'Error: enough' });
});

describe('a section that loses its lock', () => {
  const deploy = (options: { ttlMs?: number }, catches: boolean) =>
    workflow('deploy', (_, flow) => {
      const work = async (): Promise<void> => {
        await flow.sleep('warm up', 5000);
        await flow.step('end', async () => did.push(`end ${(await holders()).length}`));
      };
      const section = flow.context.lock(LOCK, work, options);
      return catches ? section.catch((error) => error.message) : section;
    });

  it('starts no further step after ttlMs', async () => {
    await offer(deploy({ ttlMs: 3000 }, true));
    expect((await outcome(await submit('deploy'))).output).toMatch(/was lost: its TTL expired/);
    expect(did).toEqual([]);
  });

  it('takes it again in the retry after a forced release', async () => {
    await offer(deploy({}, false));
    const id = await submit('deploy');
    await world.advance(2000);
    await world.until(world.client.locks.free({ task: id }, { reason: 'stuck' }));
    expect(await holders()).toEqual([]);
    expect(await outcome(id)).toMatchObject({ status: 'completed' });
    expect(await world.client.instance.ports.tasks.history(id)).toMatchObject([{ error: { code: 'LOCK_LOST' } }]);
    expect(did).toEqual(['end 1']);
  });

  it('aborts the signal of a step that runs', async () => {
    await offer(
      workflow('deploy', (_, flow) =>
        flow.context.lock(LOCK, ({ signal }) =>
          flow.step('long', () => new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()))),
        ),
      ),
    );
    const id = await submit('deploy', {}, ONCE);
    await world.advance(100);
    await world.until(world.client.locks.free(LOCK, { reason: 'stuck' }));
    expect((await outcome(id)).error).toMatchObject({ code: 'LOCK_LOST', message: expect.stringMatching(/stuck/) });
  });

  it('is extended once, not by each replay', async () => {
    await offer(
      workflow('deploy', (_, flow) =>
        flow.context.lock(
          LOCK,
          async ({ extend }) => {
            await extend(8000);
            for (const name of ['a', 'b', 'c']) {
              await flow.sleep(`sleep ${name}`, 3000);
              await record(flow, name);
            }
          },
          { ttlMs: 1000 },
        ),
      ),
    );
    expect(await outcome(await submit('deploy', {}, ONCE))).toMatchObject({ error: { code: 'LOCK_LOST' } });
    expect(did).toEqual(['a', 'b']);
  });
});

describe('a deadlock', () => {
  it.each(['a section', 'a step'])(
    'of two locks in opposite order, the second in %s, ends one workflow',
    async (where) => {
      await offer(
        workflow('both', ([first, second]: string[], flow) =>
          flow.context.lock(first!, async () => {
            await flow.sleep('rest', 3000);
            const inner = () => flow.context.lock(second!, () => 'both');
            return where === 'a step' ? flow.step('inner', inner) : inner();
          }),
        ),
      );
      const ids = [await submit('both', ['db:a', 'db:b']), await submit('both', ['db:b', 'db:a'])];
      const ends = [await outcome(ids[0]!), await outcome(ids[1]!)];
      expect(ends.map(({ status }) => status).sort()).toEqual(['completed', 'dead']);
      const { error, reason } = ends.find(({ status }) => status === 'dead')!;
      expect([reason, error!.code]).toEqual(['not_retryable', 'DEADLOCK']);
      for (const id of ids) expect(error!.message).toContain(id);
    },
  );

  it('of a section nested in a section of the same lock is rejected', async () => {
    await offer(workflow('twice', (_, flow) => flow.context.lock(LOCK, () => flow.context.lock(LOCK, () => 1))));
    expect(await outcome(await submit('twice'))).toMatchObject({ attempt: 1, error: { code: 'DEADLOCK' } });
  });

  it.each<[string, string, SubmitOptions]>([
    ['was submitted with the lock', 'plain', { locks: [LOCK] }],
    ['asks for it in its handler', 'handler', {}],
    ['is a workflow that asks for it', 'gate', {}],
    ['waits for one that needs it', 'middle', {}],
  ])('with an awaited task that %s ends with WAIT_CIRCLE', async (_, child, options) => {
    await offer(
      gate,
      capability('plain').handle(() => 1),
      capability('handler').handle((_input, context) => context.lock(LOCK, () => 1)),
      capability('middle').handle((_input, context) => context.subtask('inner', 'handler')),
      workflow('parent', (_input, flow) => flow.context.lock(LOCK, () => flow.task('child', child, {}, options))),
    );
    const id = await submit('parent');
    const { status, error } = await outcome(id);
    expect(status).toBe('dead');
    expect(error!.message).toMatch(`would deadlock: '${LOCK}' is held by task ${id}, which waits for task `);
    expect(JSON.stringify(error)).toContain('WAIT_CIRCLE');
    expect(await world.client.locks.list()).toEqual([]);
  });

  it('is not assumed if the workflow awaits the task only after its section', async () => {
    await offer(
      capability('plain').handle(() => 'done'),
      workflow('parent', async (_, flow) => {
        const section = flow.context.lock(LOCK, () => flow.event('go'));
        await flow.sleep('rest', 100);
        return (await Promise.all([flow.task('child', 'plain', {}, { locks: [LOCK] }), section]))[0];
      }),
    );
    const id = await submit('parent');
    await world.advance(10_000);
    await world.client.workflows.send(id, 'go', null);
    expect(await outcome(id)).toMatchObject({ output: 'done' });
  });
});
