// What a fork keeps of its original, and what it does again. In memory, on a manual clock.
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateText, stepCountIs } from 'ai';
import { capability, type Flow, type ForkOptions, workflow } from 'muster';
import { durable } from 'muster/ai';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import type { MemoryBlobStore } from '../../../src/core/data/blobs/memory-store.js';
import { submitTask } from '../../../src/core/tasks/client.js';
import { scripted, toolOf } from '../../integrations/ai/scripted.js';
import { eventually } from '../../support/eventually.js';
import {
  DAY,
  delay,
  final,
  HOUR,
  offer,
  outcome,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from './manual-workflows.js';

useManualWorld();

let ran: string[];
beforeEach(() => {
  ran = [];
});
const step = (flow: Flow, name: string, options = {}) => flow.step(name, () => ran.push(name), options);
const abc = workflow('abc', async (_, flow) => {
  for (const name of 'abc') await step(flow, name);
});

/** Lets the fork run until it is suspended or has ended. `ran` then has only what the fork has run. */
async function fork(id: string, point: string | number, options?: ForkOptions): Promise<string> {
  ran = [];
  const forked = await world.until(world.client.workflows.fork(id, point, options));
  await world.advance(5000);
  return forked.id;
}
const taskOf = async (id: string) => (await world.client.task(id))!;
const blobs = () => (world.client.instance.ports.blobStore as MemoryBlobStore).blobs;
function deleteBlobsOf(id: string): void {
  const keys = [...blobs().keys()].filter((key) => key.includes(`/${id}/`));
  expect(keys).not.toEqual([]);
  for (const key of keys) blobs().delete(key);
}

describe('the task of a fork', () => {
  it("is a root with the original's input and options, its own budget, and no keys", async () => {
    await offer(
      workflow('pay', async (input, flow) => {
        await flow.step('a', () => flow.context.spend({ usd: 2 }));
        await flow.step('b', () => flow.context.spend({ usd: 1 }));
        return input;
      }),
    );
    const kept = { tenant: 'acme', priority: 'P1', limits: ['bank'] };
    const keys = { unique: { key: 'k', for: 3600 }, orderKey: 'k' };
    const options = { ...kept, ...keys, labels: { team: 'a' }, retry: { max_attempts: 7 }, budget: { usd: 4 } };
    const id = await start('pay', { order: 7 }, options);
    const forked = await fork(id, 'a');
    expect(await result(forked)).toEqual({ order: 7 });
    const task = await taskOf(forked);
    expect(task).toMatchObject({ ...kept, max_attempts: 7, labels: { team: 'a', fork_of: id }, cost: { usd: 1 } });
    expect([task.parent, task.order_key]).toEqual([undefined, undefined]);
    const { budgets } = world.client.instance.ports;
    expect(await budgets.find(forked)).toMatchObject({ limits: { usd: 4 }, spent: { usd: 1 } });
    expect(await budgets.find(id)).toMatchObject({ spent: { usd: 3 } });
    expect((await budgets.find(await fork(id, 'a', { budget: { tokens: 9 } })))!.limits).toEqual({ tokens: 9 });
    const { forked_from } = (await world.client.workflows.getState(forked))!;
    expect(forked_from).toEqual({ workflow_id: id, number: 1, step: 'a' });
  });

  it('runs the current version unless it is given another', async () => {
    const code = (version: string) => async (_: unknown, flow: Flow) => [await flow.step('a', () => version), version];
    const v1 = workflow('ship', code('1'));
    await offer(v1);
    const id = await start('ship');
    await stopAgents();
    await offer(workflow('ship', code('2'), { version: '2', previous: [v1] }));
    expect(await result(await fork(id, 'a'))).toEqual(['1', '2']);
    expect(await result(await fork(id, 0))).toEqual(['2', '2']);
    expect(await result(await fork(id, 0, { version: '1' }))).toEqual(['1', '1']);
  });

  it('has the results that the original depended on', async () => {
    await offer(
      capability('build').handle(() => 'built'),
      workflow('ship', (_, flow) => flow.context.dependencies()),
    );
    const tasks = [{ capability: 'build' }, { capability: 'ship', after: ['build'] }];
    const id = (await world.client.run({ tasks })).tasks[1]!;
    await result(id);
    expect(await result(await fork(id, 0))).toEqual({ build: 'built' });
  });

  it('keeps the untrusted mark, and waits at the guard again', async () => {
    await offer(workflow(capability('abc', { untrusted: 'ask' }), (_, flow) => step(flow, 'a')));
    const untrusted = { source: 'webhook:pr' };
    const { id } = await submitTask(world.client.instance, { capability: 'abc' }, undefined, { untrusted });
    await world.advance(5000);
    await world.client.approve(id);
    await result(id);
    const forked = await fork(id, 0);
    expect([ran, await taskOf(forked)]).toMatchObject([[], { status: 'suspended', untrusted }]);
    await world.client.approve(forked);
    expect(await result(forked)).toBe(1);
  });
});

describe('the history of a fork', () => {
  it('has the state, events, messages and decisions up to its point, and asks again for later ones', async () => {
    await offer(
      workflow('talk', async (_, flow) => {
        const seen: unknown[] = [];
        for (const round of [1, 2]) {
          seen.push(await flow.event(`event ${round}`), await flow.inbox('in').receive());
          seen.push(await flow.approval(`ok ${round}`));
          await flow.update(`count ${round}`, ({ n = 0 }) => ({ n: Number(n) + 1 }));
        }
        return seen;
      }),
    );
    const { client } = world;
    const { id } = await client.submit('talk', {});
    for (const round of [1, 2]) {
      await client.workflows.send(id, `event ${round}`, `e${round}`);
      await client.workflows.post(id, 'in', `m${round}`);
    }
    for (const round of [1, 2]) {
      await world.advance(5000);
      await client.approve(id, { key: `ok ${round}` });
    }
    await result(id);
    const forked = await fork(id, 'count 1');
    expect(await client.workflows.getState(forked)).toMatchObject({ state: { n: 1 }, current_step: 'event 2' });
    expect(await client.workflows.send(forked, 'event 1', 'again')).toBe(false);
    expect(await client.workflows.send(forked, 'event 2', 'new')).toBe(true);
    await client.workflows.post(forked, 'in', 'newer');
    await world.advance(5000);
    await client.refuse(forked, { reason: 'not twice' });
    expect(await result(forked)).toEqual(['e1', 'm1', true, 'new', 'newer', false]);
    expect((await client.workflows.getState(forked))!.state).toEqual({ n: 2 });
  });

  it('gives timers their full time, however old the original is', async () => {
    await offer(
      workflow('race', async (_, flow) => {
        const deadline = flow.sleep('deadline', HOUR);
        await step(flow, 'a');
        return Promise.race([deadline, flow.event('paid', { expiresMs: HOUR })]);
      }),
    );
    const id = await start('race');
    await world.advance(2 * HOUR);
    const forked = await fork(id, 'a');
    await world.client.workflows.send(forked, 'paid', 'in time');
    expect(await result(forked)).toBe('in time');
  });

  it('knows the code that was running at its point, so that a strict workflow is not held', async () => {
    const code = async (_: unknown, flow: Flow) => {
      const slow = flow.step('slow', () => delay(900).then(() => ran.push('slow')));
      await flow.sleep('pause', 100);
      await step(flow, 'a');
      await step(flow, 'b');
      await slow;
    };
    await offer(workflow('both', code, { strict: true }));
    const forked = await fork(await start('both'), 'a');
    expect([ran, (await taskOf(forked)).status]).toEqual([['b', 'slow'], 'completed']);
  });

  it('leaves the subtasks and dead letters of the original alone', async () => {
    let isBroken = true;
    await offer(
      capability('build').handle(() => (isBroken ? Promise.reject(final('broken')) : 'built')),
      capability('wait').handle((_, { sleep }) => sleep('long', DAY)),
      workflow('ship', async (_, flow) => {
        void flow.task('wait', 'wait');
        await flow.task('build', 'build').catch(() => undefined);
        await flow.event('go');
      }),
    );
    const id = await start('ship');
    const tree = async () => (await world.client.instance.ports.tasks.page({ root: id, limit: 10 })).tasks;
    const before = await tree();
    expect(before.map(({ status }) => status).sort()).toEqual(['dead', 'suspended', 'suspended']);
    const forked = await fork(id, 'build');
    isBroken = false;
    await world.until(world.client.workflows.restoreCheckpoint(forked, 0));
    await world.advance(5000);
    await world.until(world.client.cancel(forked, { tree: true }));
    expect(await tree()).toEqual(before);
  });

  it('repeats only the calls and effects that follow its point, also in a fork of the fork', async () => {
    await offer(
      workflow('tell', async (_, flow) => {
        const { client, once } = flow.context;
        const thread = await client.threads.open('order');
        for (const name of 'abc') {
          await once(name, () => ran.push(name));
          await thread.send(`before ${name}`);
          await flow.sleep(name, 2000);
        }
        return thread.id;
      }),
    );
    const id = await start('tell');
    const thread = (await result(id)) as string;
    const sent = async () =>
      (await (await world.client.threads.get(thread))!.messages()).map(({ text }) => text).slice(3);
    const forked = await fork(id, 'b');
    expect([await result(forked), ran, await sent()]).toEqual([thread, ['c'], ['before c']]);
    expect(await result(await fork(forked, 'a'))).toBe(thread);
    expect([ran, await sent()]).toEqual([
      ['b', 'c'],
      ['before c', 'before b', 'before c'],
    ]);
  });

  it('takes the lock of the section that it begins in', async () => {
    await offer(
      workflow('locked', (_, flow) =>
        flow.context.lock('account:1', async () => {
          await step(flow, 'a');
          await step(flow, 'b');
          await flow.event('go');
        }),
      ),
    );
    const id = await start('locked');
    const forked = await fork(id, 'a');
    expect(ran).toEqual([]);
    await world.client.workflows.send(id, 'go');
    await world.advance(5000);
    expect([ran, (await taskOf(id)).status]).toEqual([['b'], 'completed']);
    expect(await world.client.instance.ports.locks.ownedBy(forked)).toHaveLength(1);
  });

  it('shows no gap in its stream for the chunks of copied steps', async () => {
    await offer(
      workflow('say', async (_, flow) => {
        for (const name of 'ab') await flow.step(name, () => flow.context.emit(name));
      }),
    );
    const forked = await fork(await start('say'), 'a');
    const read = async () => {
      const events = [];
      for await (const event of world.client.stream(forked)) events.push(event);
      return events;
    };
    expect(await world.until(read())).toMatchObject([{ type: 'chunk', data: 'b' }, { type: 'end' }]);
  });

  it('has its own copies of large values', async () => {
    const large = (letter: string) => letter.repeat(2_000_000);
    await offer(
      workflow('large', async (input: { text: string }, flow) => {
        const parts = [input.text, await flow.step('a', () => large('s')), await flow.event<string>('e')];
        await flow.event('go');
        return parts.map((part) => `${part![0]} ${part!.length}`);
      }),
    );
    const id = await start('large', { text: large('i') });
    await world.client.workflows.send(id, 'e', large('e'));
    await world.advance(5000);
    await stopAgents();
    const forked = await fork(id, 'e');
    deleteBlobsOf(id);
    await offer(
      workflow('large', async (input: { text: string }, flow) =>
        [input.text, await flow.step('a', () => ''), await flow.event<string>('e')].map((part) => part!.length),
      ),
    );
    expect(await result(forked)).toEqual([2_000_000, 2_000_000, 2_000_000]);
  });

  it('has its own copies of files, to which the paths in results lead', async () => {
    const root = fs.mkdtempSync(join(tmpdir(), 'fork-'));
    Object.assign(world.client.instance, { config: { ...world.client.instance.config, WORKSPACE_DIR: root } });
    const edit = workflow('edit', async (_, flow) => {
      const path = await flow.step('write', () => {
        fs.writeFileSync(join(flow.context.workspace, 'a.txt'), 'text');
        return join(flow.context.workspace, 'a.txt');
      });
      return flow.step('read', () => [path.includes(flow.id), fs.readFileSync(path, 'utf8')]);
    });
    const completed = (id: string) =>
      eventually(
        () => world.advance(10).then(() => taskOf(id)),
        ({ status }) => status === 'completed' || status === 'dead',
      );
    await offer(edit);
    const { id } = await world.client.submit('edit', {});
    await completed(id);
    await stopAgents();
    const forked = await fork(id, 'write');
    deleteBlobsOf(id);
    await offer(edit);
    expect((await completed(forked)).result).toEqual([true, 'text']);
    await stopAgents();
    fs.rmSync(root, { recursive: true });
  });

  it('continues a loop of model calls with the new prompt, and repeats no tool before its point', async () => {
    const support = (system: string) => {
      const model = scripted(({ results }, { prompt }) => {
        ran.push(`${prompt[0]!.content} ${results.length + 1}`);
        return results.length < 2 ? [[['find', 'refund'][results.length]!, {}]] : `${prompt[0]!.content} done`;
      });
      return workflow('support', async (_, flow) => {
        const ai = durable(flow);
        const tools = ai.tools({ find: toolOf(() => ran.push('find')), refund: toolOf(() => ran.push('refund')) });
        const settings = {
          model: ai.model(model, { key: 'help' }),
          tools,
          system,
          prompt: 'help',
          stopWhen: stepCountIs(9),
        };
        return (await generateText(settings)).text;
      });
    };
    await offer(support('old'));
    const id = await start('support');
    await stopAgents();
    await offer(support('new'));
    expect(await result(await fork(id, 'model call 2'))).toBe('new done');
    expect(ran).toEqual(['refund', 'new 3']);
    await result(await fork(id, 'tool: find'));
    expect(ran).toEqual(['new 2', 'refund', 'new 3']);
  });
});

describe('compensation', () => {
  const book = (undoMs = 0) =>
    workflow('book', async (_, flow) => {
      await step(flow, 'search');
      for (const name of ['flight', 'hotel'])
        await step(flow, name, { undo: () => delay(undoMs).then(() => ran.push(`undo ${name}`)) });
      if (!(await flow.approval('ok'))) throw final('refused');
    });

  it('undoes only the steps that the fork has run', async () => {
    await offer(book());
    const forked = await fork(await start('book'), 'flight');
    await world.client.refuse(forked, { reason: 'no' });
    await world.advance(5000);
    expect(ran).toEqual(['hotel', 'undo hotel']);
  });

  it('refuses a point after a step that the original has undone, or is undoing', async () => {
    await offer(book(HOUR / 10));
    const id = await start('book');
    await world.until(world.client.cancel(id));
    await expect(fork(id, 'hotel')).rejects.toThrow("its step 'flight' is being undone");
    await world.advance(HOUR);
    const { steps } = (await world.client.workflows.getState(id))!;
    await expect(fork(id, steps)).rejects.toThrow("its step 'flight' has been undone");
    await fork(id, 'search');
    expect(ran).toEqual(['flight', 'hotel']);
  });
});

describe('a request for a fork', () => {
  const key = { idempotencyKey: 'once' };

  /** The next submission fails after the history is written. Resolves to the id of the fork. */
  async function interrupted(id: string): Promise<string> {
    const { tasks } = world.client.instance.ports;
    const { submit } = tasks;
    let forked = '';
    tasks.submit = async (task) => {
      tasks.submit = submit;
      forked = task.id;
      throw StoreUnavailable('the test interrupted the call');
    };
    await expect(fork(id, 'a', key)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    return forked;
  }

  it('creates one fork for concurrent and repeated calls with one key', async () => {
    await offer(abc);
    const id = await start('abc', {}, key);
    const ids = await Promise.all([1, 2, 3].map(() => world.client.workflows.fork(id, 'b', key).then(String)));
    await result(ids[0]!);
    expect(ran).toEqual(['a', 'b', 'c', 'c']);
    expect(new Set([...ids, await fork(id, 'b', key)]).size).toBe(1);
    expect(ran).toEqual([]);
    await expect(fork(id, 'a', key)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
  });

  it('completes an interrupted request when it is repeated', async () => {
    await offer(abc);
    const id = await start('abc');
    const forked = await interrupted(id);
    await world.advance(5000);
    expect([ran, await world.client.workflows.list()]).toMatchObject([[], [{ workflow_id: id }]]);
    expect(await fork(id, 'a', key)).toBe(forked);
    expect(ran).toEqual(['b', 'c']);
  });

  it('leaves nothing of an interrupted request that is not repeated', async () => {
    await offer(abc);
    const forked = await interrupted(await start('abc'));
    await world.advance(120_000);
    expect([ran, await world.client.instance.ports.workflows.find(forked)]).toEqual([[], undefined]);
  });

  it('fails instead of repeating the copied steps if its history is lost', async () => {
    await offer(abc);
    const id = await start('abc');
    await stopAgents();
    const forked = await fork(id, 'b');
    await world.client.instance.ports.workflows.delete(forked);
    await offer(abc);
    expect([await outcome(forked), ran]).toMatchObject([{ status: 'dead', error: { code: 'FORK_LOST' } }, []]);
  });

  it('is refused where a fork cannot be right', async () => {
    await offer(
      abc,
      capability('plain').handle((_, { sleep }) => sleep('a', 2000)),
      workflow('pass', (_, flow) => flow.context.handOff('abc', { reason: 'yours' })),
    );
    const turn = await start('abc', { conversation: 'c1' }, { orderKey: 'chat:c1' });
    const { workflow_id: own } = await world.client.workflows.createWorkflow('migration');
    await expect(fork(turn, 0)).rejects.toThrow('it is a turn of a chat');
    await expect(fork(await start('pass'), 0)).rejects.toThrow('its task has a handoff');
    await expect(fork(own, 0)).rejects.toThrow('your own program drives it');
    await expect(fork(await start('plain'), 0)).rejects.toMatchObject({ code: 'WORKFLOW_NOT_FOUND' });
    const id = await start('abc');
    for (const point of ['d', 99]) await expect(fork(id, point)).rejects.toMatchObject({ code: 'STEP_NOT_FOUND' });
    for (const point of [-1, 1.5, '']) await expect(fork(id, point)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    await expect(fork(id, 0, { onBudgetSpent: 'ask' })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });
});
