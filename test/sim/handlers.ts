// The agents of our simulations. Each task lists one behaviour per attempt, and the last one applies to all further
// attempts.

import { NotSupported } from '../../src/base/errors/errors.js';
import type { Context } from '../../src/core/worker/attempt/context.js';
import { capability, type Offer } from '../../src/core/worker/capability.js';
import type { Self, SimulatedAgent } from '../../src/interfaces/testing/simulation/fleet.js';

export const BEHAVIOURS = ['return', 'fail', 'give_up', 'crash', 'hang', 'ignore', 'progress', 'ask', 'wait'] as const;
export type Behaviour = (typeof BEHAVIOURS)[number];

const DOWN_MS = 1500;
const DOWN_UNTIL_MS = 10_000;

export interface Script {
  readonly does: readonly Behaviour[];
  /** How long an attempt runs before that behaviour. */
  readonly ms: number;
}

const acts: Readonly<Record<Behaviour, (self: Self, context: Context) => Promise<unknown>>> = {
  return: async () => 'done',
  fail: async () => {
    throw new Error('it broke');
  },
  give_up: async () => {
    throw Object.assign(new Error('it cannot be done'), { retryable: false });
  },
  crash: (self) => self.crash(),
  /** Runs until it is aborted. */
  hang: (_, { signal }) =>
    new Promise((_resolve, reject) => {
      if (signal.aborted) reject(signal.reason);
      signal.addEventListener('abort', () => reject(signal.reason));
    }),
  /** Keeps running long after it is aborted. Its limits wait for that. */
  ignore: (self) => self.sleep(6000),
  /** An external dependency that is intermittently down, behind a breaker. */
  ask: (self, context) =>
    context.breaker(
      'bank',
      async () => {
        await self.sleep(20);
        const now = self.process.clock.monotonic();
        if (now < DOWN_UNTIL_MS && Math.floor(now / DOWN_MS) % 2 === 0) throw new Error('the bank is down');
        return 'paid';
      },
      { volume: 3, windowMs: 5000, openMs: 300, maxOpenMs: 1500 },
    ),
  /** Suspends until a subtask has ended and some time has passed. */
  wait: async (_, context) => {
    const part = await context.subtask('part', 'test', { does: ['fail', 'return'], ms: 1500 });
    await context.sleep('while', 1200);
    return part;
  },
  progress: async (self, context) => {
    await context.progress(0.5, 'half way');
    await self.sleep(50);
    return context.dependencies();
  },
};

function offer(name: string, self: Self): Offer {
  return capability(name).handle(async (input, context) => {
    const { does, ms } = input as unknown as Script;
    if (ms > 0) await self.sleep(ms);
    const behaviour = does[Math.min(context.attempt, does.length) - 1];
    const act = behaviour === undefined ? undefined : acts[behaviour];
    if (act === undefined) throw NotSupported(`The behaviour ${behaviour}`, 'Use one of the list');
    return (await act(self, context)) as never;
  });
}

export const CAPABILITIES = ['build', 'test', 'ship'] as const;

/** Each capability is offered by two or more of them. */
export const AGENTS: readonly SimulatedAgent[] = [
  {
    id: 'ann',
    offers: (self) => [offer('build', self), offer('test', self)],
    options: { fetchMode: 'push', concurrency: 2 },
  },
  {
    id: 'ben',
    offers: (self) => [offer('test', self), offer('ship', self)],
    options: { fetchMode: 'pull', concurrency: 1 },
  },
  { id: 'cat', offers: (self) => CAPABILITIES.map((name) => offer(name, self)), options: { concurrency: 3 } },
];
