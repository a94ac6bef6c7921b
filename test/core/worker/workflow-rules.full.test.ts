// The rules of workflows that generated programs do not cover, in memory and on a manual clock: approvals,
// conversations, versions, compensation, retention and the values of steps.
import { capability, type Flow, type Offer, workflow } from 'muster';
import { z } from 'zod';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import {
  DAY,
  delay,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from './manual-workflows.js';

useManualWorld();
const questions = async () =>
  (await world.client.approvals()).flatMap(({ questions = {} }) => Object.values(questions));

describe('approvals', () => {
  const kinds = {
    workflow: (code: (steps: Pick<Flow, 'approval' | 'decision'>) => unknown) =>
      workflow('ask', (_, flow) => code(flow)),
    handler: (code: (steps: Pick<Flow, 'approval' | 'decision'>) => unknown) =>
      capability('ask').handle((_, context) => code(context) as never),
  };
  it.each([
    ['question', { question: 'Ship v2?', risk: 0.1 }],
    ['risk', { question: 'Ship v1?', risk: 0.9 }],
  ])('of a workflow are requested again if the %s changes after the answer', async (_what, changed) => {
    let request = { question: 'Ship v1?', risk: 0.1 };
    await offer(kinds.workflow(async (steps) => ((await steps.approval('ship', request)) ? request : 'refused')));
    const id = await start('ask');
    request = changed;
    expect(await world.client.approve(id)).toBe(true);
    await world.advance(5000);
    expect(await world.client.approvals()).toMatchObject([
      { task: id, questions: { ship: changed.question }, risks: { ship: changed.risk } },
    ]);
    await world.client.refuse(id, { key: 'ship', reason: 'no' });
    expect(await result(id)).toBe('refused');
  });

  describe.each(Object.entries(kinds))('of a %s', (_, define) => {
    it('accept an answer only for the question that the approver saw', async () => {
      await offer(define((steps) => steps.approval('ship', { question: 'Ship v2?' })));
      const id = await start('ask');
      expect(await world.client.approve(id, { question: 'Ship v1?' })).toBe(false);
      expect(await world.client.refuse(id, { question: 'Ship v1?', reason: 'no' })).toBe(false);
      expect(await world.client.approve(id, { question: 'Ship v2?' })).toBe(true);
      expect(await result(id)).toBe(true);
    });

    it('return who decided, with data that fits the schema', async () => {
      const schema = z.object({ seats: z.int() });
      await offer(
        define(async (steps) => [
          await steps.decision('seats', { schema }),
          await steps.decision('extras', { schema }),
          await steps.decision('late', { expiresMs: HOUR }),
        ]),
      );
      const id = await start('ask');
      await expect(world.client.approve(id)).rejects.toThrow(/needs data .*"seats"/);
      await expect(world.client.approve(id, { data: { seats: 'two' } })).rejects.toThrow(/seats/);
      const at = new Date(world.clock.now()).toISOString();
      await world.client.approve(id, { by: 'ann', note: 'fine', data: { seats: 2 } });
      await world.advance(5000);
      await world.client.refuse(id, { key: 'extras', by: 'ben', reason: 'too dear' });
      await world.advance(2 * HOUR);
      expect(await result(id)).toEqual([
        { approved: true, outcome: 'approved', by: 'ann', at, comment: 'fine', data: { seats: 2 } },
        { approved: false, outcome: 'refused', by: 'ben', at: expect.any(String), comment: 'too dear' },
        { approved: false, outcome: 'expired', at: expect.any(String) },
      ]);
    });

    it('cannot be answered after they expired, though no agent has noticed', async () => {
      await offer(define((steps) => steps.approval('ship', { expiresMs: HOUR })));
      const id = await start('ask');
      await stopAgents();
      await world.advance(HOUR);
      expect(await world.client.approvals()).toEqual([]);
      expect(await world.client.approve(id)).toBe(false);
    });
  });

  it('are separate for each question that a handler asks under one key', async () => {
    const ask = capability('ask').handle(async (_, context) => {
      for (let draft = 1; ; draft++) if (await context.approval('ok', { question: `Draft ${draft}?` })) return draft;
    });
    await offer(ask);
    const id = await start('ask');
    await world.client.refuse(id, { reason: 'no' });
    await world.advance(5000);
    expect(await questions()).toEqual(['Draft 2?']);
    await world.client.approve(id, { key: 'ok' });
    expect(await result(id)).toBe(2);
  });

  it('are in the timeline with question and decision', async () => {
    await offer(workflow('ask', (_, flow) => flow.approval('ship', { question: 'Ship it?', risk: 0.5 })));
    const id = await start('ask');
    await world.client.refuse(id, { by: 'ben', reason: 'not today' });
    await result(id);
    expect(await world.client.workflows.steps(id)).toMatchObject([
      { question: 'Ship it?', risk: 0.5, output: false, decision: { by: 'ben', comment: 'not today' } },
    ]);
  });
});

describe('conversations', () => {
  const chat = workflow('chat', async (_, flow) => {
    const said: unknown[] = [];
    const inbox = flow.inbox('said');
    for (let text = await inbox.receive(); text !== undefined; text = await inbox.receive({ expiresMs: HOUR }))
      said.push(text);
    return said;
  });
  const say = (key: string, text: unknown, options = {}) =>
    world.client.workflows.postOrStart({ workflow: chat, key }, 'said', text, options);

  it('receive each message once and in order, in one workflow for each key', async () => {
    const ids = await Promise.all([1, 2, 3].map((n) => say('ann', n, { idempotencyKey: `m${n}` })));
    const [id] = ids;
    expect(new Set(ids).size).toBe(1);
    const other = await say('ben', 'hi');
    await offer(chat);
    await world.advance(5000);
    expect(await world.client.workflows.post(id!, 'said', 3, { idempotencyKey: 'm3' })).toBe(false);
    for (let n = 4; n <= 1200; n++) await world.client.workflows.post(id!, 'said', n);
    await world.advance(2 * HOUR);
    expect(await result(id!)).toEqual(Array.from({ length: 1200 }, (_, n) => n + 1));
    expect(await result(other)).toEqual(['hi']);
    await expect(world.client.workflows.post(id!, 'said', 0)).rejects.toMatchObject({ code: 'WORKFLOW_ENDED' });
    expect(await say('ann', 'again')).not.toBe(id);
  });

  it('lose no message that is posted after the last wait expired and before the workflow ends', async () => {
    await offer(chat);
    const id = await say('ann', 'first');
    await world.advance(5000);
    await stopAgents();
    await world.advance(2 * HOUR);
    expect(await say('ann', 'second')).toBe(id);
    await offer(chat);
    await world.advance(2 * HOUR);
    expect(await result(id)).toEqual(['first', 'second']);
  });

  it('lose no message if several waits have expired', async () => {
    const both = workflow('both', (_, flow) =>
      Promise.all(['a', 'b'].map((name) => flow.inbox(name).receive({ expiresMs: HOUR }))),
    );
    await offer(both);
    const id = await start('both');
    await stopAgents();
    await world.advance(2 * HOUR);
    await world.client.workflows.post(id, 'a', 'late');
    await offer(both);
    expect(await result(id)).toEqual(['late', null]);
  });

  it('do not give a message to a wait that expired long before the workflow ends', async () => {
    await offer(
      workflow('ask', async (_, flow) => {
        const owner = await flow.inbox('owner').receive({ expiresMs: 60_000 });
        return owner ?? (await flow.inbox('deputy').receive({ expiresMs: DAY })) ?? 'nobody';
      }),
    );
    const id = await start('ask');
    await world.advance(HOUR);
    await world.client.workflows.post(id, 'owner', 'too late');
    expect(await result(id)).toBe('nobody');
  });

  it('receive again after a receive has failed', async () => {
    await offer(
      workflow('talk', async (_, flow) => {
        const inbox = flow.inbox('said');
        const work = () => flow.sleep('long', HOUR).then(() => inbox.receive());
        const lost = await flow.context.lock('a:b', work, { ttlMs: 5000 }).catch(({ code }) => code);
        return [lost, await inbox.receive({ expiresMs: 1000 })];
      }),
    );
    expect(await result(await start('talk'))).toEqual(['LOCK_LOST', null]);
  });

  it('refuse a receive while an earlier one would take its message', async () => {
    await offer(
      workflow('poll', async (_, flow) => {
        for (const n of [1, 2]) await Promise.race([flow.inbox('said').receive(), flow.sleep(`tick ${n}`, HOUR)]);
      }),
    );
    expect((await outcome(await start('poll'))).error?.message).toContain('an earlier receive() is still pending');
  });

  it('read no more of a long history for each turn than of a short one', async () => {
    const store = world.client.instance.ports.workflows;
    const log = jest.spyOn(store, 'log');
    await offer(chat);
    const id = await say('ann', 0);
    const readPerTurn: number[] = [];
    for (let turn = 1; turn <= 40; turn++) {
      await world.advance(5000);
      log.mockClear();
      await world.client.workflows.post(id, 'said', turn);
      await world.advance(5000);
      readPerTurn.push((await Promise.all(log.mock.results.map(({ value }) => value))).flat().length);
    }
    expect((await world.client.task(id))?.attempt).toBe(41);
    // Once the workflow is cached, it reads only the message.
    expect(new Set(readPerTurn)).toEqual(new Set([2, 1]));
  });
});

describe('versions', () => {
  const first = workflow(capability('ship', { input: z.object({}) }), async (_, flow) => `1 ${await flow.event('go')}`);
  const needsMore = capability('ship', { input: z.object({ to: z.string() }) });
  const second = (previous: Offer[]) =>
    workflow(needsMore, async ({ to }, flow) => `2 ${to} ${await flow.event('go')}`, { version: '2', previous });

  it('let a workflow finish on the code that started it', async () => {
    await offer(first);
    const old = await start('ship');
    await stopAgents();
    await offer(second([]));
    const current = await start('ship', { to: 'ann' });
    for (const id of [old, current]) await world.client.workflows.send(id, 'go', 'sent');
    expect(await result(current)).toBe('2 ann sent');
    await world.advance(60_000);
    expect(await world.client.task(old)).toMatchObject({
      failed_attempts: 0,
      error: { code: 'WORKFLOW_VERSION_UNAVAILABLE' },
    });
    await stopAgents();
    await offer(second([first]));
    expect(await result(old)).toBe('1 sent');
    expect(await world.client.workflows.getState(old)).toMatchObject({ code_version: '1' });
  });

  it.each(['handler', 'workflow'])('are those of the receiver if a %s hands its task over', async (from) => {
    const triage = async (context: Flow['context']) => {
      await context.sleep('think', 100);
      await context.handOff('refund', { reason: 'a refund' });
    };
    const refund = (version: string) => (_: unknown, flow: Flow) => flow.sleep('wait', HOUR).then(() => version);
    const second = workflow('refund', refund('2'), { version: '2' });
    await offer(
      from === 'handler'
        ? capability('triage').handle((_, context) => triage(context))
        : workflow('triage', (_, flow) => triage(flow.context)),
      second,
    );
    const id = await start('triage');
    await stopAgents();
    await offer(workflow('refund', refund('3'), { version: '3', previous: [second] }));
    expect(await result(id)).toBe('2');
  });

  it('must differ, and belong to the same workflow', () => {
    expect(() => workflow('ship', () => 1, { previous: [first] })).toThrow("it has version '1' twice");
    expect(() => workflow('other', () => 1, { version: '2', previous: [first] })).toThrow("named 'other'");
  });
});

describe('time limits', () => {
  const limited = (flow: Flow, work: Promise<unknown>) =>
    Promise.race([work, flow.sleep('limit', 60_000).then(() => 'timed out')]);

  it.each(['an outage', 'a pause'])('give work its full time after %s', async (how) => {
    const order = workflow('order', (_, flow) => flow.event('go').then(() => limited(flow, flow.task('pay', 'pay'))));
    const offers = [order, capability('pay').handle(() => delay(100).then(() => 'paid'))];
    await offer(...offers);
    const id = await start('order');
    await (how === 'a pause' ? world.client.workflows.pause(id) : stopAgents());
    await world.client.workflows.send(id, 'go');
    await world.advance(HOUR);
    await (how === 'a pause' ? world.client.workflows.resume(id) : offer(...offers));
    expect(await result(id)).toBe('paid');
  });

  it('do not count the pause before their wait began', async () => {
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('quote', () => delay(6000));
        return flow.event('paid', { expiresMs: 60_000 });
      }),
    );
    const id = await start('order');
    await world.client.workflows.pause(id);
    await world.advance(HOUR);
    await world.client.workflows.resume(id);
    await world.advance(5000);
    await world.client.workflows.send(id, 'paid', 'in time');
    expect(await result(id)).toBe('in time');
  });

  it.each(['failed', 'was undone'])('start again with a step that %s', async (how) => {
    let isBroken = true;
    const act = (breaks: boolean) => () => (isBroken && breaks ? Promise.reject(final('no')) : 'room');
    await offer(
      workflow('trip', async (_, flow) => {
        const room = await limited(flow, flow.step('book', act(how === 'failed'), { undo: () => undefined }));
        await flow.step('pay', act(true));
        return room;
      }),
    );
    const id = await start('trip');
    await world.advance(HOUR);
    isBroken = false;
    await replay(id);
    expect(await result(id)).toBe('room');
  });

  it('are not used up by a pause while a step uses the context', async () => {
    await offer(
      workflow('order', (_, { step, context }) => {
        void step('check', () => delay(8000));
        return step('pay', () => delay(10_000).then(() => context.once('mail', () => 'paid')));
      }),
    );
    const id = await start('order', {}, { timeoutMs: 60_000 });
    await world.client.workflows.pause(id);
    await world.advance(20_000);
    expect(await world.client.workflows.steps(id)).toContainEqual(expect.objectContaining({ name: 'pay' }));
  });

  it('end a workflow whose step hangs', async () => {
    await offer(
      workflow('call', async (_, flow) => {
        const hung = flow.step('call', () => new Promise(() => undefined));
        throw final(String(await limited(flow, hung)));
      }),
    );
    expect(await outcome(await start('call'))).toMatchObject({ status: 'dead', error: { message: 'timed out' } });
  });

  it('are not extended by an answer that does not count', async () => {
    const schema = z.number().refine((n) => n % 7 === 0);
    await offer(workflow('ask', (_, flow) => flow.decision('weeks', { schema, expiresMs: 60_000 })));
    const id = await start('ask');
    await world.advance(50_000);
    await world.client.approve(id, { data: 1 });
    await world.advance(10_000);
    expect(await world.client.task(id)).toMatchObject({ status: 'completed', result: { outcome: 'expired' } });
  });
});

it('does not complete during a pause without a step that its code has begun', async () => {
  const notified: number[] = [];
  await offer(
    workflow('order', async (_, flow) => {
      await flow.step('pay', () => delay(10_000));
      void flow.step('notify', () => notified.push(1));
    }),
  );
  const id = await start('order');
  await world.client.workflows.pause(id);
  await world.advance(HOUR);
  await world.client.workflows.resume(id);
  await result(id);
  expect(notified).toEqual([1]);
});

describe('the retries of a step', () => {
  let calls: number;
  beforeEach(() => {
    calls = 0;
  });
  const busy = (flow: Flow) =>
    flow.step('call', () => Promise.reject(new Error(`busy ${++calls}`)), {
      retry: { max_attempts: 3, base_ms: DAY, cap_ms: DAY },
    });

  it('suspend the workflow, and are counted across agents', async () => {
    const call = workflow('call', (_, flow) => busy(flow));
    await offer(call);
    const id = await start('call');
    for (let restarts = 0; restarts < 4; restarts++) {
      await stopAgents();
      await offer(call);
      await world.advance(5000);
    }
    expect([calls, (await world.client.task(id))?.status]).toEqual([1, 'suspended']);
    await world.advance(3 * DAY);
    expect(calls).toBe(3);
  });

  it('end with the workflow', async () => {
    await offer(workflow('call', (_, flow) => Promise.race([busy(flow), flow.sleep('limit', 100)])));
    await result(await start('call'));
    await world.advance(3 * DAY);
    expect(calls).toBe(1);
  });
});

describe('failures', () => {
  it('are retried in place, and then not again by the task', async () => {
    const keys: string[] = [];
    const flaky = (key: string) => {
      if (keys.push(key) !== 3) throw new Error('busy');
    };
    await offer(
      workflow('pay', async (_, flow) => {
        await flow.step('first', flaky, { retry: { max_attempts: 3 } });
        await flow.step('second', flaky, { retry: { max_attempts: 2 } });
      }),
    );
    const id = await start('pay');
    expect(await outcome(id)).toMatchObject({ status: 'dead', error: { message: 'busy' } });
    expect(keys).toEqual([...Array(3).fill(`${id}/first`), ...Array(2).fill(`${id}/second`)]);
  });

  it('are not final while the code has not awaited them', async () => {
    let tries = 0;
    await offer(
      workflow('pay', async (_, flow) => {
        const charged = flow.step('charge', () => (++tries === 1 ? Promise.reject(new Error('503')) : 'charged'));
        await flow.sleep('pack', 100);
        await flow.step('label', () => undefined);
        return charged;
      }),
    );
    expect(await result(await start('pay'))).toBe('charged');
  });

  it('stay final after a replay, whose error explains how to repeat the step', async () => {
    let charges = 0;
    await offer(
      workflow('pay', async (_, flow) => {
        await flow.step('reserve', () => undefined);
        try {
          return await flow.step('charge', () => (++charges === 1 ? Promise.reject(new Error('503')) : 'charged'));
        } catch (error) {
          await flow.step('release', () => undefined);
          throw error;
        }
      }),
    );
    const id = await start('pay');
    expect(await outcome(id)).toMatchObject({ status: 'dead', attempt: 1, error: { message: '503' } });
    const letters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(letters.replay({ filter: { task: id } }));
    expect(await outcome(id)).toMatchObject({ status: 'dead', error: { code: 'FAILURE_IS_FINAL' } });
    expect(charges).toBe(1);
    await world.until(world.client.workflows.restoreCheckpoint(id, 0));
    expect(await result(id)).toBe('charged');
  });

  it('do not include an outage of Muster within the code of a step', async () => {
    let calls = 0;
    const store = () => {
      if (++calls < 4) throw new Error('cannot save', { cause: StoreUnavailable('it restarts') });
      return 'saved';
    };
    await offer(workflow('save', (_, flow) => flow.step('save', store).catch(() => 'gave up')));
    expect(await result(await start('save'))).toBe('saved');
  });

  it("include a result that does not fit the caller's schema", async () => {
    const count = capability('count', { output: z.object({ words: z.number() }) });
    const length = capability('length', { output: z.string().transform((text) => text.length) });
    await offer(
      capability('count').handle(() => ({ oops: 1 })),
      length.handle(() => 'four'),
      workflow('check', async (_, flow) => [
        await flow.task('length', length, {}),
        await flow.task('count', count, {}).catch(({ message }) => message),
      ]),
    );
    expect(await result(await start('check'))).toEqual([4, expect.stringMatching(/result of task .* words/)]);
  });
});

describe('compensation', () => {
  let undone: unknown[];
  beforeEach(() => {
    undone = [];
  });
  const undo = (value: unknown) => void undone.push(value);

  it.each(['step', 'task'])(
    'waits for a %s that finishes after the cancellation, and undoes it first',
    async (kind) => {
      const pay = () => delay(20_000).then(() => 'payment');
      await offer(
        capability('pay').handle(pay),
        workflow('trip', async (_, flow) => {
          await flow.step('book', () => 'room', { undo });
          await (kind === 'step' ? flow.step('pay', pay, { undo }) : flow.task('pay', 'pay', {}, { undo }));
        }),
      );
      const id = await start('trip');
      await world.until(world.client.cancel(id));
      expect(await result(`${id}.undo-1`)).toEqual({ undone: ['pay', 'book'] });
      expect(undone).toEqual(['payment', 'room']);
    },
  );

  it('covers a task whose result does not fit its schema', async () => {
    const book = capability('book', { output: z.string() });
    await offer(
      capability('book').handle(() => 7),
      workflow('trip', (_, flow) => flow.task('book', book, {}, { undo })),
    );
    await result(`${await start('trip')}.undo-1`);
    expect(undone).toEqual([7]);
  });

  it('cancels a task that waits for days, and undoes the earlier steps', async () => {
    await offer(
      capability('order').handle((_, context) => context.sleep('delivery', 3 * DAY).then(() => 'parcel')),
      workflow('trip', async (_, flow) => {
        await flow.step('book', () => 'room', { undo });
        await flow.task('order', 'order', {}, { undo });
      }),
    );
    const id = await start('trip');
    await world.until(world.client.cancel(id));
    await world.advance(5000);
    expect(undone).toEqual(['room']);
    await world.advance(3 * DAY + HOUR);
    expect(undone).toEqual(['room']);
  });

  it('continues past an undo that fails, reports it, and repeats only that one when it is replayed', async () => {
    let isBroken = true;
    await offer(
      workflow('trip', async (_, flow) => {
        await flow.step('charge', () => 'money', { undo });
        await flow.step('book', () => 'room', {
          undo: (room) => (isBroken ? Promise.reject(new Error('hotel is down')) : undo(room)),
        });
        throw final('no flight');
      }),
    );
    const id = await start('trip');
    const error = { code: 'UNDO_INCOMPLETE', message: expect.stringContaining("'book' (hotel is down)") };
    expect(await outcome(`${id}.undo-1`)).toMatchObject({ status: 'dead', error });
    expect((await world.client.workflows.steps(id)).at(-1)).toMatchObject({ kind: 'undo', error });
    expect(undone).toEqual(['money']);
    isBroken = false;
    await replay(`${id}.undo-1`);
    await result(`${id}.undo-1`);
    expect(undone).toEqual(['money', 'room']);
  });

  const never = () => {
    throw new Error('an added step ran during compensation');
  };
  it.each<[string, (flow: Flow) => Promise<boolean>]>([
    ['whose result is used', async (flow) => (await flow.step('load', never as () => { a: { ok: boolean } })).a.ok],
    ['that must be true', (flow) => flow.approval('allowed')],
    ['that must be false', async (flow) => !(await flow.step('is fraud', never))],
    ['that is a task', (flow) => flow.task('check', 'nobody-offers').then(() => true)],
  ])('survives an added step %s', async (_what, added) => {
    const trip = (first: (flow: Flow) => Promise<boolean>) =>
      workflow('trip', async (_, flow) => {
        if (!(await first(flow))) return;
        await flow.step('book', () => 'room', { undo });
        await flow.event('paid');
      });
    await offer(trip(async () => true));
    const id = await start('trip');
    await stopAgents();
    await offer(trip(added));
    await world.until(world.client.cancel(id));
    await result(`${id}.undo-1`);
    expect(undone).toEqual(['room']);
    expect(await world.client.tasks({ capability: 'nobody-offers' })).toEqual([]);
  });
});

describe('the history', () => {
  it('is new for a task that reuses an id after its retention, and so are its tasks', async () => {
    const paid: unknown[] = [];
    await offer(
      capability('slow').handle((_, context) => context.sleep('long', 30 * DAY)),
      capability('transfer').handle((to) => paid.push(to)),
      workflow('pay', async (to, flow) => {
        await Promise.race([flow.task('audit', 'slow'), flow.task('transfer', 'transfer', to)]);
        return flow.step('note', () => to);
      }),
    );
    const options = { idempotencyKey: 'daily' };
    const id = await start('pay', 'ann', options);
    await world.advance(DAY + 5000);
    expect(await world.client.task(id)).toBeUndefined();
    expect(await result(await start('pay', 'ben', options))).toBe('ben');
    expect(paid).toEqual(['ann', 'ben']);
    expect(await world.client.tasks({ capability: 'slow' })).toHaveLength(2);
  });

  it('gets the results of tasks and votes that ended more than a retention before an agent came', async () => {
    let calls = 0;
    const merge = workflow('merge', async (_, flow) => {
      const vote = flow.vote('vote', 'Merge?', { voters: ['ann'], timeoutMs: HOUR });
      return [await flow.task('test', 'test'), (await vote).decision];
    });
    await offer(merge);
    const id = await start('merge');
    await stopAgents();
    await offer(capability('test').handle(() => ++calls));
    const { votes } = world.client.onBehalfOf({ traceparent: '', author: 'ann' });
    await votes.cast((await votes.waiting())[0]!, { choice: 'yes' });
    await world.advance(3 * DAY);
    await offer(merge);
    expect(await result(id)).toEqual([1, 'approved']);
    await world.advance(60_000);
    expect(await votes.list()).toEqual([]);
  });
});

it('runs no more tasks of a list at a time than its concurrency, and returns their results in order', async () => {
  let [active, most] = [0, 0];
  const double = capability('double', { input: z.number(), output: z.number() });
  await offer(
    double.handle(async (n) => {
      most = Math.max(most, ++active);
      await delay(1000 * (10 - n));
      active -= 1;
      return 2 * n;
    }),
    workflow('batch', (_, flow) =>
      flow.all(
        'part',
        [1, 2, 3, 4, 5, 6, 7].map((n) => [double, n] as const),
        { concurrency: 3 },
      ),
    ),
  );
  const id = await start('batch');
  expect(await result(id)).toEqual([2, 4, 6, 8, 10, 12, 14]);
  expect(most).toBe(3);
  expect((await world.client.workflows.steps(id))[0]).toMatchObject({ name: 'part 3', duration_ms: 7000 });
});

it('reports the phase of a workflow, and announces a cancellation immediately', async () => {
  const ended: unknown[] = [];
  await world.until(world.client.subscribe('workflow.ended', (event) => void ended.push(event)));
  await offer(
    workflow('ship', async (_, flow) => {
      await flow.step('build', () => delay(10_000));
      await flow.approval('release');
    }),
  );
  const id = await start('ship');
  const phase = async () => (await world.client.workflows.getState(id))?.phase;
  expect(await phase()).toBe('running');
  await world.advance(10_000);
  expect(await phase()).toBe('waiting');
  await world.client.workflows.pause(id);
  expect(await phase()).toBe('paused');
  await world.until(world.client.cancel(id));
  expect(await phase()).toBe('cancelled');
  await world.advance(2000);
  expect(ended).toMatchObject([{ workflow: id, status: 'failed', phase: 'cancelled' }]);
});
