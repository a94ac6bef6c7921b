// Canaries, rollbacks and the end of a release, on virtual time.
import { agent, type Context, capability, NonRetryableError, workflow } from 'muster';
import { replacementsOf } from '../../../../src/modules/automation/releases/text.js';
import { DAY, delay, HOUR, start, useManualWorld, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

const running = new Map<string, { stop(): Promise<unknown> }>();
const stop = async (release: string): Promise<void> => {
  await world.until(running.get(release)!.stop());
  running.delete(release);
};
afterEach(async () => {
  for (const release of [...running.keys()]) await stop(release);
});

interface Behaviour {
  readonly ms?: number;
  readonly usd?: number;
  readonly fails?: boolean;
}

/** A child spends the money, so that only the cost of the whole request shows it. */
async function deploy(release: string, { ms = 100, usd = 0.01, fails = false }: Behaviour = {}): Promise<void> {
  const offers = [
    workflow(capability('answer', { breaker: false }), async (_, flow) => {
      await flow.task('ask', 'ask', {});
      await flow.step('think', () => delay(ms));
      if (fails) throw new NonRetryableError('broken');
      return release;
    }),
    capability('ask').handle((_, context: Context) => context.spend({ usd }).then(() => null)),
    workflow('refund', (_, flow) => flow.approval('ok')),
  ];
  running.set(release, await agent(`agent-${release}`, offers, { release, concurrency: 100 }).start(world.client));
}

async function requests(count: number): Promise<unknown[]> {
  const one = async () => (await world.client.outcome(await world.client.submit('answer', {}))).output;
  return world.until(Promise.all(Array.from({ length: count }, one)));
}

const statuses = async () =>
  Object.fromEntries((await world.client.releases.list()).map((each) => [each.name, each.status]));
const rollbackIf = { maxExtraFailures: 5, maxDurationRatio: 2, maxCostRatio: 1.5, minRequests: 8 };

it.each<[Behaviour, RegExp | undefined]>([
  [{ ms: 150, usd: 0.012 }, undefined],
  [{ fails: true }, /in answer, (\d+) of \1 requests failed, against 0 of/],
  [{ ms: 5000 }, /in answer, the median request took/],
  [{ usd: 0.03 }, /in answer, a request cost 0.03 usd, against 0.01/],
])('judges a canary with %j', async (behaviour, reason) => {
  await deploy('r1');
  await world.client.releases.promote('r2', { percent: 50, rollbackIf });
  expect(await statuses()).toEqual({ r1: 'current', r2: 'standby' });
  await deploy('r2', behaviour);
  await requests(50);
  await world.advance(15_000);
  const canary = await world.client.releases.get('r2');
  if (reason === undefined) {
    expect(canary.comparisons[0]).toMatchObject({
      against: 'r1',
      canary: { cost: { usd: 0.012 } },
      current: { failed: 0 },
    });
    return expect(await statuses()).toEqual({ r1: 'current', r2: 'canary' });
  }
  expect(canary).toMatchObject({
    status: 'retired',
    rolled_back: { by: 'manager', reason: expect.stringMatching(reason) },
  });
  expect(new Set(await requests(10))).toEqual(new Set(['r1']));
});

it('needs the earlier release again after a rollback', async () => {
  await deploy('r1');
  await deploy('r2');
  await stop('r1');
  expect(await statuses()).toEqual({ r1: 'retired', r2: 'current' });
  await world.client.releases.rollback('r2');
  expect(await statuses()).toEqual({ r1: 'standby', r2: 'current' });
  await deploy('r1');
  expect(await statuses()).toEqual({ r1: 'current', r2: 'retired' });
});

it('names the release that takes over, even if it has no agent', async () => {
  for (const release of ['r1', 'r2', 'r3']) await deploy(release);
  for (const release of ['r1', 'r2']) await stop(release);
  const rolledBack = await world.client.releases.rollback('r3');
  expect(replacementsOf(await world.client.releases.list(), rolledBack)).toMatchObject([{ name: 'r2' }]);
});

it('needs a held release until a newer one is current', async () => {
  await deploy('r1');
  await world.client.releases.promote('r2', { percent: 0 });
  await deploy('r2');
  expect(await statuses()).toEqual({ r1: 'current', r2: 'standby' });
  await deploy('r3');
  expect(await statuses()).toEqual({ r1: 'retired', r2: 'retired', r3: 'current' });
});

it('needs a release until a newer one has a pool with its tags', async () => {
  const pool = async (id: string, release: string, tags: string[]) => {
    const render = capability('render').handle(() => null);
    running.set(id, await agent(id, render, { release, tags }).start(world.client));
  };
  await pool('gpu-1', 'r1', ['gpu']);
  await pool('cpu-2', 'r2', []);
  expect(await world.client.releases.get('r1')).toMatchObject({ can_shut_down: false, current_for_tags: ['gpu'] });
  await pool('gpu-2', 'r2', ['gpu', 'eu']);
  expect(await statuses()).toEqual({ r1: 'retired', r2: 'current' });
});

it('removes only the releases that have long had no agent and no work', async () => {
  await deploy('waits');
  await start('refund');
  for (const release of ['unused', 'idle', 'newest']) await deploy(release);
  for (const release of ['waits', 'unused', 'newest']) await stop(release);
  await world.advance(6 * DAY);
  expect(await statuses()).toHaveProperty('unused');
  await world.advance(DAY + 2 * HOUR);
  expect(await statuses()).toEqual({ waits: 'stranded', idle: 'current', newest: 'standby' });
});

it('keeps the record of a release until the tasks of its time have started', async () => {
  await deploy('r1');
  await start('ask', {}, { delayMs: 9 * DAY });
  await deploy('r2');
  await stop('r1');
  await world.advance(8 * DAY);
  expect(await statuses()).toHaveProperty('r1');
  await world.advance(2 * DAY);
  expect(await statuses()).toEqual({ r2: 'current' });
});

it('needs the first release for a workflow that began before it', async () => {
  running.set(
    'none',
    await agent(
      'none',
      workflow('refund', (_, flow) => flow.approval('ok')),
    ).start(world.client),
  );
  await start('refund');
  await deploy('r1');
  await stop('none');
  await world.advance(15_000);
  await deploy('r2');
  expect(await statuses()).toEqual({ r1: 'draining', r2: 'current' });
});

it('refuses what is probably a mistake', async () => {
  const { releases } = world.client;
  await expect(releases.promote('typo')).rejects.toMatchObject({ code: 'RELEASE_NOT_FOUND' });
  await expect(releases.rollback('typo')).rejects.toMatchObject({ code: 'RELEASE_NOT_FOUND' });
  await expect(releases.promote('r2', { rollbackIf })).rejects.toThrow('only a canary');
  await expect(releases.promote('r2', { percent: 5, rollbackIf: { minRequests: 5 } })).rejects.toThrow('needs a limit');
  expect(await releases.list()).toEqual([]);
  await deploy('r1');
  await expect(releases.rollback('r1', { capability: 'typo' })).rejects.toThrow("has not offered 'typo'");
});
