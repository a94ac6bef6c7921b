// Simulates canaries of 10 % at 5 requests a second. A full run prints the figures in docs/reference/releases.md.
import { agent, capability, NonRetryableError } from 'muster';
import { HttpAgents } from '../../../../src/interfaces/http-agents/agents.js';
import { breachOf, median } from '../../../../src/modules/automation/releases/judge.js';
import { delay, HOUR, useManualWorld, world } from '../../../core/worker/manual-workflows.js';
import { IS_FULL_RUN, sampleOf } from '../../../support/seeds.js';

const print = (line: string) => IS_FULL_RUN && process.stdout.write(`${line}\n`);

describe('a fleet', () => {
  useManualWorld();
  const running: { stop(): Promise<unknown> }[] = [];
  afterEach(() => world.until(Promise.all(running.splice(0).map((each) => each.stop()))));

  async function deploy(release: string, code: (n: number) => unknown): Promise<void> {
    const offer = capability('answer').handle((input) => code(Number(input)));
    running.push(await agent(release, offer, { release, concurrency: 100 }).start(world.client));
  }

  /** Resolves to the reason of the rollback, if there is one. Order keys make the draw repeatable. */
  async function serve(requests: number): Promise<string | undefined> {
    const { client } = world;
    await client.releases.promote('v2', { percent: 10, rollbackIf: { maxExtraFailures: 5 } });
    for (let n = 0; n < requests;) {
      for (const end = n + 10; n < end; n++) await client.submit('answer', n, { orderKey: `order-${n}` });
      await world.advance(2000);
      const [canary] = await client.releases.list();
      if (canary!.rolled_back !== undefined) return canary!.rolled_back.reason;
    }
    return undefined;
  }

  const die = () => Promise.reject(new NonRetryableError('card expired'));
  const fail = () => Promise.reject(new Error('connect ECONNREFUSED'));

  it.each(
    sampleOf<[string, () => unknown, RegExp]>([
      ['opens its breaker', fail, /against 0/],
      ['fails permanently', die, /requests failed, against 0/],
      ['hangs', () => delay(HOUR), /overdue/],
    ]),
  )(
    'rolls back a canary that %s',
    async (name, code, reason) => {
      const harmed = new Set<number>();
      await deploy('v1', () => null);
      await deploy('v2', (n) => harmed.add(n) && code());
      expect(await serve(600)).toMatch(reason);
      print(`${name}: ${harmed.size} requests harmed`);
    },
    60_000,
  );

  it('rolls back a canary that has crashed, although the current release finishes its tasks', async () => {
    await deploy('v1', () => null);
    const api = new HttpAgents(world.client.instance);
    const card = { agent_id: 'v2', agent_name: 'v2', release: 'v2', capabilities: [{ name: 'answer' }] };
    const ended = new AbortController();
    let crashes = 0;
    const crashLoop = async (): Promise<void> => {
      while (!ended.signal.aborted) {
        const { instance } = await api.register(card, undefined, 15_000);
        crashes += (await api.claim('v2', { instance, holding: [], max: 1, waitMs: 10_000 }, ended.signal)).tasks
          .length;
        await delay(20_000);
      }
    };
    const loop = crashLoop();
    const reason = await serve(900);
    ended.abort();
    await world.until(loop);
    expect(reason).toMatch(/lost their agent/);
    print(`crashes: ${crashes} requests harmed`);
  }, 60_000);

  it.each(
    sampleOf<[string, () => unknown]>([
      ['bad requests', die],
      ['an outage', fail],
    ]),
  )(
    'keeps identical code through %s',
    async (_, code) => {
      const from = world.clock.now() + 20_000;
      const isBad = () => world.clock.now() >= from && world.clock.now() < from + 40_000;
      for (const release of ['v1', 'v2']) await deploy(release, () => (isBad() ? code() : null));
      expect(await serve(600)).toBeUndefined();
    },
    60_000,
  );
});

describe('an hour of checks on independent failures', () => {
  const CHECKS = 360;
  /** The checks whose requests give the canary 200. */
  const SPAN = 40;

  /** The failed requests of the canary until its rollback. undefined: it was kept. */
  function trial(random: () => number, ownRate: number, usualRate: number): number | undefined {
    const totals = { own: [0], usual: [0] };
    const sideAfter = (failed: number[], requests: number, rate: number) => {
      failed.push(failed.at(-1)! + Array.from({ length: requests }, random).filter((each) => each < rate).length);
      const checks = Math.min(SPAN, failed.length - 1);
      return { requests: checks * requests, failed: failed.at(-1)! - failed.at(-1 - checks)!, cost: {} };
    };
    for (let check = 0; check < CHECKS; check++) {
      const sides = { canary: sideAfter(totals.own, 5, ownRate), current: sideAfter(totals.usual, 45, usualRate) };
      if (breachOf({ max_extra_failures: 5 }, { capability: 'answer', ...sides })) return totals.own.at(-1);
    }
    return undefined;
  }

  it.each([
    [0.01, 0.01],
    [0.05, 0.05],
    [0.2, 0.2],
    [0.1, 0.01],
    [0.3, 0.01],
  ])('judges a failure rate of %d against %d', (own, usual) => {
    let state = 1;
    const random = (): number => {
      state = (state * 48_271) % 2_147_483_647;
      return state / 2_147_483_647;
    };
    const trials = IS_FULL_RUN ? 500 : 20;
    const harms = Array.from({ length: trials }, () => trial(random, own, usual) ?? []).flat();
    print(`${own} against ${usual}: ${harms.length} of ${trials} rolled back, median harm ${median(harms)}`);
    if (own === usual) expect(harms.length / trials).toBeLessThanOrEqual(0.05);
    else expect(harms).toHaveLength(trials);
  });
});
