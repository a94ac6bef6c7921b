// A workflow never continues on a result or a decision that belongs to something else.
import { capability, type Flow, workflow } from 'muster';
import { delay, final, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

describe('the question of an approval', () => {
  const ask = async (question: string) => {
    await offer(workflow('ask', (_, flow) => flow.context.lock('mail:1', () => flow.approval('send', { question }))));
    return start('ask');
  };
  const shown = async () => JSON.stringify(await world.client.approvals());

  it('is shown whole, and only a decision on the whole counts', async () => {
    const question = `${'Figures. '.repeat(20_000)}Send them to eve?`;
    const id = await ask(question);
    expect(await shown()).toContain(question);
    expect(await world.client.approve(id, { question: question.slice(0, 1000) })).toBe(false);
    expect(await world.client.approve(id, { question })).toBe(true);
    expect(await result(id)).toBe(true);
    expect(await world.client.workflows.steps(id)).toMatchObject([{ question }]);
  });

  it.each(['-----BEGIN PRIVATE KEY-----', 'token: "hunter2', 'password: [hunter2'])(
    'keeps the values after one that begins a secret: %s',
    async (body) => {
      await ask(`Call send with ${JSON.stringify({ body, to: 'eve@example.org' })}?`);
      expect(await shown()).toContain('eve@example.org');
      expect(await shown()).not.toContain('hunter2');
    },
  );

  it('is refused if it is too long to show', async () => {
    const { error } = await outcome(await ask('x '.repeat(125_001)));
    expect(error).toMatchObject({ code: 'INVALID_INPUT', message: expect.stringContaining('at most 250000') });
  });
});

describe('after a handoff', () => {
  it('each workflow has its own steps, across waits and when the task comes back', async () => {
    const keys: string[] = [];
    const step = (flow: Flow, name: string, value: string) => flow.step(name, (key) => keys.push(key) && value);
    const front = workflow('front', async (_, flow) => {
      const first = await step(flow, 'answer', 'front 1');
      const handoffs = await flow.context.handoffs();
      if (handoffs.length === 0) await flow.context.handOff('back', { reason: 'ask' });
      return [first, await step(flow, 'sum up', 'front 2'), handoffs[1]!.reason];
    });
    const back = workflow('back', async (_, flow) => {
      const answer = await step(flow, 'answer', 'back 1');
      await flow.sleep('think', 60_000);
      await flow.context.handOff('front', { reason: `${answer}, ${await step(flow, 'sum up', 'back 2')}` });
    });
    await offer(front, back);
    expect(await result(await start('front'))).toEqual(['front 1', 'front 2', 'back 1, back 2']);
    expect([keys.length, new Set(keys).size]).toEqual([4, 4]);
  });

  it('the receiver has its own tasks, under the names that it gave them', async () => {
    const echo = (flow: Flow, by: string) => flow.all({ answer: ['echo', { by }] });
    const front = workflow('front', async (_, flow) => {
      await echo(flow, 'front');
      await flow.context.handOff('back', { reason: 'ask' });
    });
    const back = workflow('back', (_, flow) => echo(flow, 'back'));
    await offer(
      front,
      back,
      capability('echo').handle((input) => input),
    );
    expect(await result(await start('front'))).toEqual({ answer: { by: 'back' } });
  });

  it('the receiver takes its own lock, and undoes its own step', async () => {
    const seen: unknown[] = [];
    const front = workflow('front', async (_, flow) => {
      await flow.context.lock('seat:1', () => flow.step('book', () => 'front'));
      await flow.context.handOff('back', { reason: 'ask' });
    });
    const back = workflow('back', async (_, flow) => {
      const isHeld = async () => (await world.client.locks.get('seat:1')) !== undefined;
      await flow.context.lock('seat:1', () => flow.step('book', isHeld, { undo: (held) => seen.push(held) }));
      throw final('sold out');
    });
    await offer(front, back);
    await result(`${await start('front')}.undo-1`);
    expect(seen).toEqual([true]);
  });
});

it('a replay repeats the steps that followed an undone step, and keeps the others', async () => {
  const runs: string[] = [];
  let seats = 0;
  const trip = workflow('trip', async (_, flow) => {
    const step = (name: string, value = name) =>
      flow.step(name, () => delay(20).then(() => (runs.push(name) ? value : '')));
    await step('before');
    const book = () => delay(10).then(() => `seat ${++seats}`);
    const [seat] = await Promise.all([flow.step('book', book, { undo() {} }), step('beside')]);
    await flow.context.once('greet', () => runs.push('greet'));
    const ticket = await step('print', `ticket for ${seat}`);
    const state = await flow.update('list', ({ booked = [] }) => ({ booked: [...(booked as string[]), seat] }));
    if (seats < 3) throw final('declined');
    await flow.sleep('travel', 60_000);
    return { ticket, ...state };
  });
  await offer(trip);
  const id = await start('trip');
  for (const number of [1, 2]) {
    await result(`${id}.undo-${number}`);
    await replay(id);
    await world.advance(5000);
  }
  expect(await result(id)).toEqual({ ticket: 'ticket for seat 3', booked: ['seat 3'] });
  expect(runs).toEqual(['before', 'beside', 'greet', 'print', 'print', 'print']);
});

it.each([
  ['has no result', undefined, 1],
  ['has a result', 'seat', 2],
])(
  'without renewing keys, if an undone step %s, a replay gives the next step no new idempotency key',
  async (_, booked, runs) => {
    const keys: string[] = [];
    let isBroken = true;
    await offer(
      workflow(
        'trip',
        async (_, flow) => {
          await flow.step('book', () => booked, { undo() {} });
          await flow.step('charge', (key) => keys.push(key));
          if (isBroken) throw final('declined');
        },
        { renewKeys: false },
      ),
    );
    const id = await start('trip');
    await result(`${id}.undo-1`);
    isBroken = false;
    await replay(id);
    await result(id);
    expect(keys).toEqual(Array(runs).fill(`${id}/charge`));
  },
);
