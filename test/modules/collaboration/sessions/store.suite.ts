// Contract tests for every SessionStore, in memory and on Redis.
import type { NewFinding } from '../../../../src/modules/collaboration/sessions/contract.js';
import type {
  ActionStep,
  PostedFinding,
  ProposedAction,
  SessionStore,
} from '../../../../src/modules/collaboration/sessions/redis-store.js';

export interface SessionStoreWorld {
  readonly store: SessionStore;
  /** A second process that shares the same sessions. */
  another(): Promise<SessionStore>;
  /** Advances the store's clock. */
  pass(ms: number): void;
  /** Registers an agent whose lease ends in `ms`. */
  register(agent: string, instance: string, ms: number): Promise<void>;
  close(): Promise<void>;
}

export const RETENTION_MS = 3_600_000;

export function aFinding(over: Partial<NewFinding> & { by?: string; tests?: string; holds?: boolean } = {}) {
  return {
    by: 'ann',
    category: 'observation',
    content: 'p99 doubled',
    confidence: 0.8,
    evidence: [],
    ...over,
  } as PostedFinding['finding'];
}

export function testSessionStore(make: () => Promise<SessionStoreWorld>): void {
  let world: SessionStoreWorld;
  let store: SessionStore;
  let calls = 0;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const call = () => `call-${calls++}`;
  const start = (id = 's', context = {}) => store.start(id, 'ann', { topic: 'Slow checkout', context, digest: id });
  const post = (finding: PostedFinding['finding'], question?: string) =>
    store.post('s', finding.by, { finding, digest: JSON.stringify(finding), question });
  const ask = (by: string, digest: string, forMs = 1000) => store.ask('s', by, { digest, text: digest }, forMs, call());
  const restart: ProposedAction = {
    by: 'ann',
    type: 'modify',
    target: 'checkout',
    parameters: { replicas: [] },
    requires_approval: true,
  };

  describe('a session', () => {
    it('is visible to all processes, with its creator as a participant', async () => {
      expect(await start('s', { service: 'checkout', empty: [] })).toBe('started');
      expect(await (await world.another()).find('s')).toMatchObject({
        id: 's',
        topic: 'Slow checkout',
        startedBy: 'ann',
        version: 1,
        findings: 0,
        actions: 0,
        context: { service: 'checkout', empty: [] },
        participants: [{ name: 'ann' }],
        weights: [],
        asking: [],
      });
      expect(await store.find('other')).toBeUndefined();
    });

    it('is started once', async () => {
      await start();
      expect(await start()).toBe('repeated');
      expect(await store.start('s', 'bob', { topic: 'Other', context: {}, digest: 'x' })).toBe('exists');
    });

    it('lists each participant once, with its latest focus', async () => {
      await start();
      world.pass(1);
      expect(await store.join('s', 'bob', 'logs "of" today')).toEqual({ outcome: 'done', joined: true });
      expect(await store.join('s', 'bob', 'traces')).toEqual({ outcome: 'done', joined: false });
      expect(await store.join('s', 'bob')).toEqual({ outcome: 'done', joined: false });
      const { participants } = (await store.find('s'))!;
      expect(participants.map(({ name, focus }) => [name, focus])).toEqual([
        ['ann', undefined],
        ['bob', 'traces'],
      ]);
      expect(await store.join('none', 'bob')).toEqual({ outcome: 'unknown' });
    });

    it('accepts an update only for the latest version', async () => {
      await start();
      const name = call();
      expect(await store.update('s', 'bob', 1, { a: 1 }, name)).toEqual({ outcome: 'done', joined: true, version: 2 });
      expect(await store.update('s', 'cy', 1, { a: 2 }, call())).toEqual({ outcome: 'changed', version: 2 });
      // The connection sent it twice.
      expect(await store.update('s', 'bob', 1, { a: 1 }, name)).toMatchObject({ outcome: 'done', version: 2 });
      expect((await store.find('s'))!.context).toEqual({ a: 1 });
    });

    it('recognizes a durable update after later ones', async () => {
      await start();
      const name = call();
      await store.update('s', 'bob', 1, { a: 1 }, name, true);
      await store.update('s', 'cy', 2, { a: 2 }, call());
      expect(await store.update('s', 'bob', 3, { a: 3 }, name, true)).toMatchObject({ outcome: 'done', version: 2 });
      expect(await store.find('s')).toMatchObject({ context: { a: 2 }, version: 3 });
    });

    it('lists the most recently changed first, page by page', async () => {
      for (const id of ['a', 'b', 'c']) {
        await start(id);
        world.pass(1);
      }
      await store.join('a', 'bob');
      const first = await store.list(2);
      expect(first.map(({ id }) => id)).toEqual(['a', 'c']);
      const { changedAt: at, id } = first[1]!;
      expect((await store.list(2, { at, id })).map((one) => one.id)).toEqual(['b']);
    });

    it('lists sessions with the same timestamp once each', async () => {
      for (const id of ['a', 'b', 'c']) await start(id);
      const [first] = await store.list(1);
      const rest = await store.list(5, { at: first!.changedAt, id: first!.id });
      expect([first!, ...rest].map(({ id }) => id)).toEqual(['c', 'b', 'a']);
    });

    it('accepts nothing new once it is completed', async () => {
      await start();
      expect(await store.complete('s', 'bob', { outcome: 'an index', digest: 'd' })).toMatchObject({
        outcome: 'done',
        isNew: true,
        findings: 0,
        participants: ['ann'],
      });
      expect(await store.complete('s', 'bob', { outcome: 'an index', digest: 'd' })).toMatchObject({ isNew: false });
      const refused = { outcome: 'completed' };
      expect(await store.complete('s', 'bob', { outcome: 'other', digest: 'e' })).toEqual(refused);
      expect(await store.join('s', 'bob')).toEqual(refused);
      expect(await post(aFinding())).toEqual(refused);
      expect(await ask('ann', 'q')).toEqual(refused);
      expect(await store.update('s', 'ann', 1, {}, call())).toEqual(refused);
      expect(await store.find('s')).toMatchObject({ outcome: 'an index', completedBy: 'bob' });
    });
  });

  describe('findings', () => {
    beforeEach(async () => void (await start()));

    it('are numbered, and can be read from an offset', async () => {
      const evidence = [{ source: 'grafana', query: 'p99', result: { values: [] } }];
      expect(await post(aFinding({ evidence }))).toEqual({ outcome: 'done', joined: false, id: '1', isNew: true });
      expect(await post(aFinding({ by: 'bob' }))).toEqual({ outcome: 'done', joined: true, id: '2', isNew: true });
      for (const content of ['a', 'b', 'c']) await post(aFinding({ content }));
      const [first] = (await store.findings('s', { after: 0, limit: 1 }))!;
      expect(first).toEqual({ id: '1', at: expect.any(String), ...aFinding({ evidence }) });
      expect((await store.findings('s', { after: 2, limit: 2 }))!.map(({ id }) => id)).toEqual(['3', '4']);
      expect(await store.findings('s', { after: 5, limit: 2 })).toEqual([]);
      expect(await store.findings('none', { after: 0, limit: 2 })).toBeUndefined();
    });

    it('are read by category', async () => {
      for (let i = 0; i < 5; i++) await post(aFinding({ content: String(i) }));
      await post(aFinding({ category: 'conclusion' }));
      await post(aFinding({ content: 'more' }));
      await post(aFinding({ category: 'conclusion', content: 'last' }));
      const read = async (after: number) =>
        (await store.findings('s', { after, limit: 1, category: 'conclusion' }))!.map(({ id }) => id);
      expect([await read(0), await read(6), await read(8)]).toEqual([['6'], ['8'], []]);
    });

    it('are deduplicated', async () => {
      const finding = aFinding({ content: 'half an emoji: \ud83d' });
      const { id } = (await post(finding)) as { id: string };
      expect(await post(finding)).toEqual({ outcome: 'done', joined: false, id, isNew: false });
      expect(await store.findings('s', { after: 0, limit: 9 })).toHaveLength(1);
    });

    it('can test only hypotheses', async () => {
      await post(aFinding({ category: 'hypothesis' }));
      await post(aFinding());
      const status = async () => (await store.findings('s', { after: 0, limit: 1 }))![0]!.status;
      expect(await status()).toBe('proposed');
      const test = aFinding({ category: 'conclusion', tests: '1', holds: false });
      expect(await post(test)).toMatchObject({ id: '3' });
      expect(await status()).toBe('refuted');
      await post({ ...test, by: 'bob', holds: true });
      expect(await status()).toBe('validated');
      for (const tests of ['2', '99']) expect(await post({ ...test, tests })).toEqual({ outcome: 'missing' });
    });

    it('are weighted by evidence', async () => {
      await post(aFinding({ confidence: 0.5 }));
      await post(aFinding({ confidence: 1, evidence: [{ source: 'a' }, { source: 'b' }] }));
      await post(aFinding({ by: 'key:a:b', category: 'conclusion', confidence: 0.25 }));
      const { weights } = (await store.find('s'))!;
      expect([...weights].sort((a, b) => (a.name < b.name ? -1 : 1))).toEqual([
        { name: 'ann', category: 'observation', weight: 12, weighted: 9_500_000 },
        { name: 'key:a:b', category: 'conclusion', weight: 5, weighted: 1_250_000 },
      ]);
    });

    it('update the expertise of their authors', async () => {
      await post(aFinding());
      await post(aFinding({ by: 'bob' }));
      await post(aFinding({ by: 'bob', content: 'other' }));
      expect(await store.complete('s', 'cy', { outcome: 'x', digest: 'd', right: ['3', '4'] })).toEqual({
        outcome: 'missing',
        finding: '4',
      });
      await store.complete('s', 'cy', { outcome: 'x', digest: 'd', right: ['3'] });
      // A repeated completion does not update expertise again.
      await store.complete('s', 'cy', { outcome: 'x', digest: 'd', right: ['3'] });
      expect(Object.fromEntries((await store.find('s'))!.expertise)).toEqual({
        ann: { observation: { judged: 1, right: 0 } },
        bob: { observation: { judged: 2, right: 1 } },
      });
    });
  });

  describe('a question', () => {
    beforeEach(async () => void (await start()));

    it('is claimed by one caller', async () => {
      const answers = await Promise.all(['ann', 'bob', 'cy', 'dan'].map((by) => ask(by, 'errors')));
      const granted = answers.filter((answer) => 'granted' in answer && answer.granted);
      expect(granted).toHaveLength(1);
      const by = (granted[0] as { claim: { by: string } }).claim.by;
      expect(await ask('eve', 'errors')).toMatchObject({ granted: false, claim: { by, question: 'errors' } });
      expect((await store.find('s'))!.asking).toMatchObject([{ by, question: 'errors' }]);
    });

    it('passes only to the next attempt of the task that claimed it', async () => {
      const question = { digest: 'errors', text: 'errors' };
      const granted = async (by: string, call: string) => {
        const answer = await store.ask('s', by, question, 1000, call);
        return 'granted' in answer && answer.granted;
      };
      expect(await granted('ann', 'run.a/1/x')).toBe(true);
      expect(await granted('ann', 'run.a/1/y')).toBe(false);
      expect(await granted('ann', 'run.b/2/x')).toBe(false);
      expect(await granted('ann', 'x')).toBe(false);
      expect(await granted('bob', 'run.a/2/x')).toBe(true);
      expect((await store.find('s'))!.asking).toMatchObject([{ by: 'bob' }]);
    });

    it('can be claimed again after the claim expires', async () => {
      await ask('ann', 'errors', 1000);
      world.pass(999);
      expect(await ask('bob', 'errors')).toMatchObject({ granted: false });
      world.pass(2);
      expect(await ask('bob', 'errors')).toMatchObject({ granted: true, claim: { by: 'bob' } });
    });

    it("can be claimed again once the agent's lease has expired", async () => {
      await world.register('ann', 'ann-abcdef', 500);
      await ask('ann', 'errors', 100_000);
      expect(await ask('bob', 'errors')).toMatchObject({ granted: false, claim: { instance: 'ann-abcdef' } });
      world.pass(501);
      expect(await ask('bob', 'errors')).toMatchObject({ granted: true });
    });

    it('can be released by its claimant', async () => {
      await ask('ann', 'errors');
      expect(await store.release('s', 'bob', 'errors')).toMatchObject({ released: false });
      expect(await store.release('s', 'ann', 'errors')).toMatchObject({ released: true });
      expect(await ask('bob', 'errors')).toMatchObject({ granted: true });
    });

    it('that has an answer is not asked again', async () => {
      await ask('ann', 'errors');
      await post(aFinding({ by: 'bob', answers: 'errors' }), 'errors');
      world.pass(100_000);
      expect(await ask('cy', 'errors')).toMatchObject({ granted: false, claim: { by: 'bob', finding: '1' } });
      expect(await store.release('s', 'ann', 'errors')).toMatchObject({ released: false });
      expect((await store.find('s'))!.asking).toEqual([]);
    });

    it('is still claimed if the connection sends the claim twice', async () => {
      const name = call();
      const once = () => store.ask('s', 'ann', { digest: 'q', text: 'q' }, 1000, name);
      expect([await once(), await once()]).toMatchObject([{ granted: true }, { granted: true }]);
    });
  });

  describe('an action', () => {
    beforeEach(async () => void (await start()));
    const status = async () => (await store.actions('s', { after: 0, limit: 1 }))![0];

    it('waits for approval, and is executed once', async () => {
      expect(await store.propose('s', 'ann', restart, 'd')).toMatchObject({ id: '1', isNew: true });
      expect(await store.propose('s', 'ann', restart, 'd')).toMatchObject({ id: '1', isNew: false });
      expect(await status()).toEqual({ id: '1', at: expect.any(String), ...restart, status: 'proposed' });
      const end: ActionStep = { from: 'approved', to: 'completed', details: { ended_by: 'ann', result: [] } };
      expect(await store.move('s', '1', end)).toEqual({ outcome: 'conflict', status: 'proposed' });
      const approve = { from: 'proposed', to: 'approved', details: { decided_by: 'eve' } } as const;
      expect(await store.move('s', '1', approve)).toEqual({ outcome: 'done', moved: true });
      expect(await store.move('s', '1', approve)).toEqual({ outcome: 'done', moved: false });
      // An approved action may finish after the session ends.
      await store.complete('s', 'ann', { outcome: 'x', digest: 'd' });
      expect(await store.move('s', '1', end)).toEqual({ outcome: 'done', moved: true });
      expect(await status()).toMatchObject({ status: 'completed', decided_by: 'eve', ended_by: 'ann', result: [] });
    });

    it('stays rejected, and makes every action on its target need approval', async () => {
      const query = { ...restart, type: 'query', requires_approval: false } as const;
      await store.propose('s', 'ann', restart, 'd');
      await store.move('s', '1', {
        from: 'proposed',
        to: 'rejected',
        details: { reason: 'no' },
        guards: restart.target,
      });
      expect(await store.propose('s', 'ann', restart, 'd')).toMatchObject({ id: '1', isNew: false });
      await store.propose('s', 'bob', query, 'e');
      await store.propose('s', 'bob', { ...query, target: 'other' }, 'f');
      await store.propose('s', 'ann', restart, 'd', { shouldRetry: true });
      const actions = await store.actions('s', { after: 0, limit: 9 });
      expect(actions!.map((one) => one.status)).toEqual(['rejected', 'proposed', 'approved', 'proposed']);
    });

    it("needs approval if the session's policy requires it, regardless of the proposal", async () => {
      await store.start('t', 'eve', { topic: 't', context: {}, digest: 't', policy: ['notify'] });
      const needs = async (id: string) => {
        for (const type of ['modify', 'notify'] as const)
          await store.propose(id, 'ann', { ...restart, type, requires_approval: false }, type);
        return (await store.actions(id, { after: 0, limit: 9 }))!.map((one) => [one.requires_approval, one.status]);
      };
      expect(await needs('s')).toEqual([
        [true, 'proposed'],
        [true, 'proposed'],
      ]);
      expect(await needs('t')).toEqual([
        [false, 'approved'],
        [true, 'proposed'],
      ]);
      expect(await store.find('t')).toMatchObject({ policy: ['notify'] });
    });

    it('lets one caller use its approval, from any agent', async () => {
      await store.propose('s', 'ann', restart, 'of ann', { alias: 'of t1', user: 't1' });
      await store.move('s', '1', { from: 'proposed', to: 'approved', details: {} });
      expect([
        await store.use('s', '1', 't1'),
        await store.use('s', '1', 't2'),
        await store.use('s', '2', 't1'),
      ]).toEqual([true, false, false]);
      expect(await store.propose('s', 'bob', restart, 'of bob', { alias: 'of t1', user: 't1' })).toMatchObject({
        id: '1',
      });
      expect(await store.propose('s', 'ann', restart, 'of ann', { alias: 'of t2', user: 't2' })).toMatchObject({
        id: '2',
        isNew: true,
      });
    });

    it('can be proposed again after it ends', async () => {
      const query = { ...restart, type: 'query', requires_approval: false } as const;
      await store.propose('s', 'ann', query, 'd');
      expect(await status()).toMatchObject({ status: 'approved' });
      await store.move('s', '1', { from: 'approved', to: 'failed', details: { ended_by: 'ann', error: 'no' } });
      expect(await store.propose('s', 'ann', query, 'd')).toMatchObject({ id: '2', isNew: true });
    });

    it('that does not exist is not found', async () => {
      const step = { from: 'proposed', to: 'approved', details: {} } as const;
      expect(await store.move('s', '1', step)).toEqual({ outcome: 'missing' });
      expect(await store.move('none', '1', step)).toEqual({ outcome: 'unknown' });
      expect(await store.actions('none', { after: 0, limit: 1 })).toBeUndefined();
    });
  });
}
