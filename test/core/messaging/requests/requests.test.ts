// Requests and their routing, and what the caller gets when an agent fails, is full or is slow.

import type { Strategy } from '../../../../src/core/messaging/requests/rules.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { VirtualWorld } from '../../virtual-world.js';

let w: VirtualWorld;
beforeAll(async () => {
  w = await VirtualWorld.open();
});
afterAll(() => w.close());

/** A client's registry view is updated asynchronously, so wait until it contains the target. */
const known = (ids: readonly string[]) =>
  w.eventually(
    async () => (await w.client.agents()).map((match) => match.agent.agent_id),
    (seen) => ids.every((id) => seen.includes(id)),
  );

async function inSequence<T>(times: number, act: () => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let i = 0; i < times; i++) results.push(await act());
  return results;
}

/** For a handler that ignores its signal. It ends with the file, because its agent keeps a timer until then. */
const never = () => new Promise<never>((_, reject) => stalled.push(reject));
const stalled: ((error: Error) => void)[] = [];
afterAll(() => {
  for (const reject of stalled) reject(new Error('The tests have ended.'));
});

describe('a request', () => {
  it('counts as a hop from the root of its task, so that cycles end', async () => {
    let asked = 0;
    const asking = (name: string, other: string) =>
      capability(name).handle(async (_, context) => {
        asked += 1;
        return context.client.request(other, other);
      });
    await Promise.all([
      w.join('ping', asking('ping', 'pong'), { requests: 100 }),
      w.join('pong', asking('pong', 'ping'), { requests: 100 }),
    ]);
    await known(['ping', 'pong']);
    await expect(w.client.request('ping', 'ping')).rejects.toMatchObject({ code: 'REQUEST_FAILED' });
    expect(asked).toBe(33);
  });

  it('can wait without a timeout', async () => {
    await w.join(
      'calm',
      capability('rest').handle(() => 'done'),
    );
    await known(['calm']);
    expect(await w.client.request('calm', 'rest', {}, { timeoutMs: Number.POSITIVE_INFINITY })).toBe('done');
  });

  it("rejects with the agent's error or with a timeout, and drops a late response", async () => {
    let reason: unknown;
    await w.join('moody', [
      capability('fail').handle(() => {
        throw Object.assign(new Error('not today'), { code: 'MOOD' });
      }),
      capability('stall').handle(async (_, context) => {
        context.signal.addEventListener('abort', () => {
          reason = context.signal.reason;
        });
        return never();
      }),
    ]);
    await known(['moody']);
    await expect(w.client.request('moody', 'fail')).rejects.toMatchObject({
      code: 'REQUEST_FAILED',
      message: expect.stringContaining('not today'),
      details: { code: 'MOOD', agent: 'moody' },
    });
    await expect(w.client.request('moody', 'stall', {}, { timeoutMs: 150 })).rejects.toMatchObject({
      code: 'REQUEST_TIMEOUT',
    });
    await w.eventually(
      () => reason,
      (seen) => (seen as { code?: string })?.code === 'TIMED_OUT',
    );
  });

  it('skips full agents, and reports when all are full', async () => {
    const finishers: (() => void)[] = [];
    const hold = capability('hold').handle(
      (_, context) => new Promise<string>((resolve) => finishers.push(() => resolve(context.agent))),
    );
    await w.join('narrow', hold, { requests: 1, concurrency: 1 });
    await w.join('wide', hold, { requests: 2, concurrency: 2 });
    await known(['narrow', 'wide']);
    const asked = Promise.all(Array.from({ length: 3 }, () => w.client.request<string>('hold', 'hold')));
    await w.eventually(
      () => finishers.length,
      (seen) => seen === 3,
    );
    await expect(w.client.request('hold', 'hold')).rejects.toMatchObject({ code: 'NO_AGENT_AVAILABLE' });
    for (const finish of finishers) finish();
    expect((await asked).sort()).toEqual(['narrow', 'wide', 'wide']);
  });

  it('is routed round-robin, by weight or by latency according to its strategy', async () => {
    const whoami = capability('whoami').handle((_, context) => context.agent);
    // This agent never responds, so the caller records the full timeout as its latency.
    let isAsked = false;
    const tarry = capability('whoami').handle(() => {
      isAsked = true;
      return never();
    });
    await Promise.all([
      w.join('first', whoami, { metadata: { weight: 0 } }),
      w.join('second', whoami, { metadata: { weight: 5 } }),
      w.join('third', whoami, { metadata: { weight: 0 } }),
    ]);
    await known(['first', 'second', 'third']);
    const ask = (strategy: Strategy, times: number, timeoutMs = 60_000) =>
      inSequence(times, () => w.client.request<string>('whoami', 'whoami', {}, { strategy, timeoutMs }));

    const turns = await ask('round-robin', 6);
    expect([...turns.slice(0, 3)].sort()).toEqual(['first', 'second', 'third']);
    expect(turns.slice(3)).toEqual(turns.slice(0, 3));
    expect(await ask('weighted', 10)).toEqual(Array(10).fill('second'));

    await w.join('slow', tarry, { metadata: { weight: 0 } });
    await known(['slow']);
    // An untried agent counts as the fastest, and gets requests until it is known to be slower.
    await w.eventually(
      () => ask('latency-aware', 1, 2000).then(String, ({ code }) => code),
      (answer) => answer === 'REQUEST_TIMEOUT' && isAsked,
    );
    expect(await ask('latency-aware', 10)).not.toContain('slow');
    await expect(ask('coin' as Strategy, 1)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  });
});

describe('fan-out', () => {
  it('gather reports responses, failures and agents that did not respond', async () => {
    await w.join(
      'yes',
      capability('vote').handle(() => 'aye'),
    );
    await w.join(
      'no',
      capability('vote').handle(() => {
        throw new Error('abstains');
      }),
    );
    await w.join('mute', capability('vote').handle(never));
    await known(['yes', 'no', 'mute']);
    expect(await w.client.gather('all', 'vote', {}, { timeoutMs: 4000 })).toEqual({
      replies: { yes: 'aye' },
      errors: { no: 'abstains' },
      silent: ['mute'],
    });
    expect(await w.client.gather(['yes', 'stranger'], 'vote', {}, { timeoutMs: 4000 })).toEqual({
      replies: { yes: 'aye' },
      errors: {},
      silent: ['stranger'],
    });
  });
});
