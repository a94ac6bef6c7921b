// Two customers share a model's limit. One floods it, fails, overspends or meets a rate limit, and the
// other still gets its share. Delays are counted in the first customer's tasks, so that they do not depend on the load.

import { type Context, capability, RateLimitedError } from 'muster';
import { VirtualWorld } from '../../virtual-world.js';

const SLOTS = 2;
const QUIET_TASKS = 10;

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open({
    settings: { MUSTER_BREAKER_VOLUME: 5, MUSTER_BREAKER_OPEN_MS: 600_000, MUSTER_BREAKER_MAX_OPEN_MS: 600_000 },
  });
});
afterEach(() => w.close());

const tasksOf = (tenant: string, length: number) =>
  Array.from({ length }, () => ({ capability: 'ask', parameters: tenant, tenant, limits: ['model'] }));

const TROUBLES: Record<string, { act: (context: Context) => unknown; opens?: true; budget?: { usd: number } }> = {
  floods: { act: () => 'text' },
  fails: { act: () => Promise.reject(new Error('the key is revoked')), opens: true },
  overspends: { act: (context) => context.spend({ usd: 1 }), budget: { usd: 3 } },
  'is rate limited': { act: () => Promise.reject(new RateLimitedError('slow down', { retryAfterMs: 600_000 })) },
};

it.each(Object.entries(TROUBLES))(
  'a customer who %s takes no more than its turns',
  async (_, { act, opens, budget }) => {
    const calls: unknown[] = [];
    let resume!: () => void;
    const resumed = new Promise<void>((resolve) => {
      resume = resolve;
    });
    const ask = capability('ask').handle(async (tenant, context) => {
      calls.push(tenant);
      if (tenant === 'quiet') return 'text';
      // Keeps the backlog until the other customer has submitted.
      if (calls.length > 20) await resumed;
      return act(context);
    });
    await w.manager();
    await w.client.limits.set('model', { concurrency: SLOTS });
    await w.join('ann', ask, { concurrency: 4 });
    await w.join('bob', ask, { concurrency: 4 });
    const noisy = await w.client.run({ tasks: tasksOf('noisy', 300), ...(budget && { budget }) });
    if (opens) await w.until('breaker.opened', ({ breaker }) => breaker.startsWith('tenant:ask'));
    else if (budget) await w.until('task.dead');
    else
      await w.eventually(
        () => calls.length,
        (length) => length > 20,
      );

    const quiet = await w.client.run({ tasks: tasksOf('quiet', QUIET_TASKS) });
    resume();
    for (const id of quiet.tasks) expect(await w.client.result(id)).toBe('text');
    // Counts admissions, not calls: a task that was admitted later can overtake one that is in transit.
    const readyAt = async (id: string) => (await w.client.task(id))!.ready_at ?? '';
    const { submitted_at: from } = (await w.client.task(quiet.tasks[0]!))!;
    const to = (await Promise.all(quiet.tasks.map(readyAt))).sort().at(-1)!;
    const admitted = (await Promise.all(noisy.tasks.map((id) => w.client.task(id))))
      // A retry that is due behind the open breaker becomes ready without a turn.
      .filter((task) => !(opens && task!.failed_attempts > 0))
      .filter((task) => (task!.ready_at ?? '') > from && task!.ready_at! < to);
    expect(admitted.length).toBeLessThanOrEqual(QUIET_TASKS + SLOTS);
    // The agent that fails first may be suspected until the other one fails too.
    expect(w.seen('breaker.opened', ({ breaker }) => breaker === 'capability:ask')).toEqual([]);
    await w.eventually(
      () => w.client.instance.ports.breakers.list(),
      (all) => all.every(({ name, state }) => name.startsWith('tenant:ask') || state?.state === 'closed'),
    );
    expect(w.seen('task.put_off', ({ task }) => quiet.tasks.includes(task))).toEqual([]);
  },
);
