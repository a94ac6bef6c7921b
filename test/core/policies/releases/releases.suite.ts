// Work runs only on agents that fit it, and finishes on the release that began it. Judged by where handlers run.
import * as fc from 'fast-check';
import { z } from 'zod';
import type { RunningAgent } from '../../../../src/app/agent/agent.js';
import type { Client } from '../../../../src/app/client/client.js';
import type { AgentOptions } from '../../../../src/core/worker/agent-options.js';
import type { Offer } from '../../../../src/core/worker/capability.js';
import { capability, workflow } from '../../../../src/index.js';

export interface Stage {
  readonly client: Client;
  join(id: string, offers: readonly Offer[], options: AgentOptions): Promise<RunningAgent>;
  /** Resolves with the promise, or once the condition holds. */
  until<T>(what: Promise<T> | (() => Promise<T>)): Promise<T>;
  sleep(ms: number): Promise<void>;
  why(id: string): Promise<{ readonly sentence: string; readonly facts: Readonly<Record<string, unknown>> }>;
  close(): Promise<unknown>;
}

const RETRY = { max_attempts: 3, base_ms: 20, cap_ms: 20 };
const POOLS = { cpu: [], gpu: ['gpu', 'zone eu,1'] } as const;

const job = fc.record({
  kind: fc.constantFrom('plain', 'flow', 'waiter'),
  requires: fc.constantFrom([], [], ['gpu'], ['zone eu,1', 'gpu'], ['tpu']),
  priority: fc.constantFrom('P0', 'P2', 'P3'),
  limits: fc.constantFrom([], [], ['shared']),
  locks: fc.constantFrom([], [], [], ['door:1']),
  failsOnce: fc.boolean(),
  isUndone: fc.boolean(),
});
type Job = typeof job extends fc.Arbitrary<infer T> ? T : never;
const deployments = fc.array(
  fc.record({ jobs: fc.array(job, { minLength: 1, maxLength: 8 }), approves: fc.boolean(), restarts: fc.boolean() }),
  { minLength: 2, maxLength: 3 },
);

export function releasesSuite(open: () => Promise<Stage>, numRuns: number): void {
  let stage: Stage;
  let client: Client;
  const begin = async (): Promise<void> => {
    stage = await open();
    client = stage.client;
  };
  const join = (id: string, offers: readonly Offer[], options: AgentOptions) =>
    stage.until(stage.join(id, offers, options));
  const submit = async (name: string, input: object, options: object = {}) =>
    (await stage.until(client.submit(name, input as never, options))).id;
  const result = (id: string) => stage.until(client.result(id));
  const reach = (id: string, ...states: string[]) =>
    stage.until(async () => states.includes((await client.task(id))!.status));
  const releases = () => client.instance.ports.releases;
  const waitingGroups = async () => (await client.instance.ports.tasks.backlog()).groups;
  const naming = (release: string, name = 'plain') => capability(name).handle(() => release);

  it('runs any work on fitting agents, and on the release that began it', async () => {
    const property = fc.property(deployments, async (plan) => {
      await begin();
      try {
        await deployAll(plan);
      } finally {
        await stage.close();
      }
    });
    await fc.assert(property, { numRuns, endOnFailure: true });
  });

  async function deployAll(plan: readonly { jobs: Job[]; approves: boolean; restarts: boolean }[]): Promise<void> {
    const runs: { n: number; part: string; release: string; pool: keyof typeof POOLS }[] = [];
    const all: (Job & { id: string; release: string })[] = [];
    const start = (release: string, pool: keyof typeof POOLS) => {
      const did = async (input: unknown, part: string): Promise<void> => {
        const { n, failsOnce } = input as Job & { n: number };
        const isFirst = !runs.some((run) => run.n === n && run.part === part);
        runs.push({ n, part, release, pool });
        await stage.sleep(10);
        if (failsOnce && isFirst && part === 'last') throw new Error('Not yet.');
      };
      const offers = [
        capability('plain').handle((input) => did(input, 'last')),
        capability('child').handle((input) => did(input, 'child')),
        capability('waiter').handle(async (input, context) => {
          await did(input, 'first');
          await context.approval('go');
          await did(input, 'last');
        }),
        // No release could continue the history of another.
        workflow('flow', async (input, flow) => {
          await flow.step(`first ${release}`, () => did(input, 'first'), { undo: () => did(input, 'undo') });
          await flow.approval('go');
          await flow.task('child', 'child', input as never);
          await flow.step(`last ${release}`, () => did(input, 'last'));
          if ((input as Job).isUndone) throw Object.assign(new Error('Undo it.'), { retryable: false });
        }),
      ];
      return join(`${release}-${pool}`, offers, { release, tags: POOLS[pool], concurrency: 1 });
    };
    const isFit = ({ requires }: Job): boolean => !requires.includes('tpu' as never);
    const approve = async (): Promise<void> => {
      for (const { id, kind } of all.filter(isFit))
        if (kind !== 'plain' && (await client.task(id))!.waiting_for.includes('#approval:go'))
          await stage.until(client.approve(id));
    };
    await stage.until(client.limits.set('shared', { concurrency: 1 }));
    for (const [i, { jobs, approves, restarts }] of plan.entries()) {
      const release = `r${i}`;
      await start(release, 'cpu');
      const gpu = await start(release, 'gpu');
      const from = all.length;
      for (const one of jobs) {
        const { kind, requires, priority, limits } = one;
        // Work that waits for its approval would keep the lock.
        const locks = kind === 'plain' ? one.locks : [];
        const id = await submit(kind, { ...one, n: all.length }, { requires, priority, limits, locks, retry: RETRY });
        all.push({ ...one, id, release });
      }
      if (restarts) {
        await stage.until(gpu.stop());
        // Until its agent is back, an earlier release would rightly get the work with its tags.
        for (const one of all.slice(from)) if (one.requires.length > 0) one.release = '';
        await start(release, 'gpu');
      }
      for (const { id } of all.slice(from).filter(isFit)) await reach(id, 'suspended', 'completed');
      if (approves) await approve();
    }
    await approve();
    for (const [n, one] of all.entries()) {
      if (!isFit(one)) continue;
      const isUndone = one.kind === 'flow' && one.isUndone;
      expect(await stage.until(client.outcome(one.id))).toMatchObject({ status: isUndone ? 'dead' : 'completed' });
      if (isUndone) await stage.until(async () => runs.some((run) => run.n === n && run.part === 'undo'));
      const own = runs.filter((run) => run.n === n);
      // The retry of a plain handler goes to the release that is current by then.
      const isRetriedLater = one.kind === 'waiter' && one.failsOnce;
      if (!isRetriedLater && (one.kind !== 'plain' || one.release !== ''))
        expect([...new Set(own.map((run) => run.release))]).toEqual([one.release || own[0]!.release]);
      if (one.requires.length > 0)
        expect(own.filter(({ pool, part }) => pool !== 'gpu' && part !== 'child')).toEqual([]);
    }
    for (const { id } of all.filter((one) => !isFit(one))) expect(await client.task(id)).toMatchObject({ attempt: 0 });
    const names = plan.map((_, i) => `r${i}`);
    await stage.until(async () => (await releases().countPinned(names)).every((count) => count === 0));
  }

  describe('with one fleet', () => {
    beforeEach(begin);
    afterEach(() => stage.close());

    it('names the missing tag of a task, and starts it when an agent has the tag', async () => {
      await join('ann', [naming('ann')], { tags: ['eu'] });
      const id = await submit('plain', {}, { requires: ['gpu', 'eu'] });
      expect(await result(await submit('plain', {}))).toBe('ann');
      const why = await stage.why(id);
      expect(why.sentence).toContain("1 agent offers 'plain', and none has the tag 'gpu'");
      expect(why.facts).toMatchObject({ missing_tags: ['gpu'] });
      await join('bob', [naming('bob')], { tags: ['eu', 'gpu'] });
      expect(await result(id)).toBe('bob');
      expect(await client.task(id)).toMatchObject({ attempt: 1, requires: ['eu', 'gpu'] });
    });

    it('names the tag that the assigned agent lacks', async () => {
      await join('ann', [naming('ann')], {});
      await join('bob', [naming('bob')], { tags: ['gpu'] });
      const why = await stage.why(await submit('plain', {}, { requires: ['gpu'], assignedTo: 'ann' }));
      expect(why.sentence).toContain("only agent 'ann' may run it, and that agent lacks the tag 'gpu'");
    });

    it("gives a child to another release if its parent's has no pool with its tags", async () => {
      const parent = workflow('flow', (_, flow) => flow.task('render', 'plain', {}, { requires: ['gpu'] }));
      await join('gpu-1', [naming('r1')], { release: 'r1', tags: ['gpu'] });
      await join('cpu-2', [parent, naming('cpu')], { release: 'r2' });
      expect(await result(await submit('flow', {}))).toBe('r1');
      await join('gpu-2', [naming('r2')], { release: 'r2', tags: ['gpu'] });
      await join('gpu-3', [naming('r3')], { release: 'r3', tags: ['gpu'] });
      expect(await result(await submit('flow', {}))).toBe('r2');
      expect((await releases().all()).map(({ capabilities }) => capabilities.join())).toContain('flow,plain');
    });

    it('does not keep an invalid input for a release that was rolled back', async () => {
      const ship = capability('ship', { input: z.object({ sku: z.string() }) }).handle(() => 'shipped');
      await join('r1', [ship], { release: 'r1' });
      await stage.until((await join('r2', [ship], { release: 'r2' })).stop());
      await releases().promote('r2', 0);
      expect(await stage.until(client.outcome(await submit('ship', {})))).toMatchObject({ reason: 'invalid_input' });
    });

    it('serves tasks with and without tags in the order of their priority', async () => {
      const starts: unknown[] = [];
      let open = (): void => undefined;
      const gate = new Promise<void>((resolve) => {
        open = resolve;
      });
      const offer = capability('plain').handle((input) =>
        starts.push(Object(input).name) === 1 ? gate : stage.sleep(100),
      );
      await join('ann', [offer], { tags: ['gpu'], concurrency: 1, fetchMode: 'pull' });
      await submit('plain', { name: 'first' });
      await stage.until(async () => starts.length > 0);
      const ids: string[] = [];
      for (const name of ['P3 gpu', 'P2', 'P1 gpu', 'P0 gpu'])
        ids.push(await submit('plain', { name }, { priority: name.slice(0, 2), requires: name.split(' ').slice(1) }));
      await stage.until(async () => (await waitingGroups()).filter(({ tags }) => tags === 'gpu').length === 3);
      await stage.until(client.instance.dispatcher.flushed());
      open();
      for (const id of ids) await result(id);
      expect(starts).toEqual(['first', 'P0 gpu', 'P1 gpu', 'P2', 'P3 gpu']);
    });

    it('gives a canary its share, keeps an order key on one release, and rolls back', async () => {
      await join('old', [naming('old')], { release: 'old' });
      await releases().promote('new', 30);
      await join('new', [naming('new')], { release: 'new' });
      const keys = Array.from({ length: 40 }, (_, n) => `customer-${n}`);
      const round = async () => {
        const ids = await stage.until(Promise.all(keys.map((orderKey) => client.submit('plain', {}, { orderKey }))));
        return stage.until(Promise.all(ids.map((id) => client.result(id))));
      };
      const first = await round();
      expect(first.filter((release) => release === 'new').length).toBeGreaterThan(4);
      expect(first.filter((release) => release === 'new').length).toBeLessThan(20);
      expect(await round()).toEqual(first);
      await releases().promote('new', 100);
      expect(new Set(await round())).toEqual(new Set(['new']));
      await releases().promote('new', 0);
      expect(new Set(await round())).toEqual(new Set(['old']));
    });

    it('gives new work to the earlier release when the newest has no agent', async () => {
      await join('old', [naming('old'), naming('old', 'other')], { release: 'old' });
      const newest = await join('new', [naming('new')], { release: 'new' });
      expect(await result(await submit('plain', {}))).toBe('new');
      expect(await result(await submit('other', {}))).toBe('old');
      await stage.until(newest.stop());
      expect(await result(await submit('plain', {}))).toBe('old');
    });

    it('gives new work to the earlier release while all agents of the newest are draining', async () => {
      await join('old', [naming('old')], { release: 'old' });
      await join('new', [naming('new')], { release: 'new' });
      expect(await result(await submit('plain', {}))).toBe('new');
      await stage.until(client.instance.ports.agents.setDraining('new', true));
      expect(await result(await submit('plain', {}))).toBe('old');
    });

    it('keeps work whose release has no agent, until it is moved', async () => {
      const waiting = (release: string) => workflow('flow', (_, flow) => flow.approval('go').then(() => release));
      const old = await join('old', [waiting('old')], { release: 'old' });
      const id = await submit('flow', {});
      await reach(id, 'suspended');
      await stage.until(old.stop());
      await join('new', [waiting('new')], { release: 'new' });
      await stage.until(client.approve(id));
      await stage.until(async () => (await waitingGroups()).some(({ release }) => release === 'old'));
      expect((await stage.why(id)).sentence).toContain("it stays on release 'old', which has no agent for 'flow'");
      expect(await releases().remove('old')).toBe(false);
      const { tasks } = client.instance.ports;
      expect(await tasks.repin({ id, from: 'old', to: 'new', attempt: 2 })).toMatchObject({ outcome: 'changed' });
      client.instance.taskCommands.release((await tasks.repin({ id, from: 'old', to: 'new', attempt: 1 })).ready);
      expect(await result(id)).toBe('new');
      expect(await releases().remove('old')).toBe(true);
    });

    it.each(['plain', 'workflow'])('runs an accepted %s task on a release that accepts its input', async (kind) => {
      const offer = (release: string, shape: z.ZodRawShape) => {
        const ship = capability('ship', { input: z.object(shape) });
        return kind === 'plain' ? ship.handle(() => release) : workflow(ship, () => release);
      };
      const start = (release: string, shape: z.ZodRawShape) => join(release, [offer(release, shape)], { release });
      const first = await start('r1', { sku: z.string() });
      const gated = await submit('ship', { sku: 'a' }, { requiresApproval: true });
      await stage.until(stage.sleep(5));
      await start('r2', { sku: z.string(), country: z.string() });
      await start('r3', { article: z.string() });
      expect(await result(await submit('ship', { sku: 'b' }))).toBe('r1');
      expect(await stage.until(client.outcome(await submit('ship', {})))).toMatchObject({
        reason: 'invalid_input',
        attempt: 1,
      });
      await stage.until(first.stop());
      await stage.until(client.approve(gated));
      await stage.until(async () => (await client.task(gated))!.pinned);
      await start('r1', { sku: z.string() });
      expect(await result(gated)).toBe('r1');
      expect(await result(await submit('ship', { article: 'c' }))).toBe('r3');
    });

    it('starts a workflow on the first of its versions that accepts the input', async () => {
      const first = workflow(capability('ship', { input: z.object({ sku: z.string() }) }), () => 'first');
      const input = z.object({ sku: z.string(), country: z.string() });
      await join(
        'ann',
        [workflow(capability('ship', { input }), () => 'second', { version: '2', previous: [first] })],
        {},
      );
      expect(await result(await submit('ship', { sku: 'a' }))).toBe('first');
      expect(await result(await submit('ship', { sku: 'a', country: 'NO' }))).toBe('second');
    });

    it('sends a workflow that has begun straight to an agent with its version', async () => {
      const start = (version: string) =>
        join(`v${version}`, [workflow('flow', (_, flow) => flow.approval('go').then(() => version), { version })], {});
      await start('1');
      const ids = await Promise.all([0, 1, 2, 3, 4, 5].map(() => submit('flow', {})));
      for (const id of ids) await reach(id, 'suspended');
      for (const version of ['2', '3']) await start(version);
      for (const id of ids) await stage.until(client.approve(id));
      for (const id of ids) {
        expect(await result(id)).toBe('1');
        expect(await client.task(id)).toMatchObject({ attempt: 2 });
      }
    });
  });
}
