// Contract tests for every DeadLetterStore: a dead letter is listed only while it is current, and is settled once.
import type { DeadLetter } from '../../../../src/core/queue/dead-letters/contract.js';
import { type DeadLetterStore, keyOf, type LetterRange } from '../../../../src/core/queue/dead-letters/store.js';
import { adoptersAmong, findWait, recordWait } from '../../../../src/core/tasks/replay/client-waits.js';
import { aLetter } from '../../../support/letter-of.js';
import { aTask, DIE, RETENTION, Stage, type TaskStoreWorld } from '../../../support/task-stage.js';

export interface LetterStoreWorld extends TaskStoreWorld {
  readonly letters: DeadLetterStore;
  /** A second process that shares the same index. */
  anotherLetters(): Promise<DeadLetterStore>;
}

export function testDeadLetterStore(make: () => Promise<LetterStoreWorld>): void {
  let world: LetterStoreWorld;
  let stage: Stage;
  let letters: DeadLetterStore;
  beforeEach(async () => {
    world = await make();
    stage = new Stage(world);
    letters = world.letters;
  });
  afterEach(() => world.close());

  /** A task that just died, and its dead letter. */
  async function dead(id: string, over: Partial<DeadLetter> = {}): Promise<DeadLetter> {
    await stage.submit(id);
    await stage.run(id, DIE);
    return letterOf(id, over);
  }
  async function letterOf(id: string, over: Partial<DeadLetter> = {}): Promise<DeadLetter> {
    const task = await world.store.find(id);
    const death = task?.deaths ?? 1;
    return aLetter(`${id}:${death}`, { task: id, run: id, death, died_at: task!.finished_at!, ...over });
  }
  async function all(range?: LetterRange): Promise<string[]> {
    const found: string[] = [];
    for await (const page of letters.all(range)) found.push(...page.map(({ id }) => id));
    return found;
  }

  describe('refusals', () => {
    const refused = (id: string, died_at: string): DeadLetter =>
      aLetter(id, { died_at, reason: 'malformed', published_as: { id: 'order-1', tenant: 'acme' } });
    const [older, newer] = [refused('b', '2026-01-01T00:00:00.000Z'), refused('a', '2026-01-02T00:00:00.000Z')];

    it('finds the newest dead letter that was published under an id', async () => {
      await letters.keep([newer, older, aLetter('other')]);
      expect(await letters.refusal('order-1')).toEqual({
        letter: 'a',
        diedAt: Date.parse(newer.died_at),
        reason: 'malformed',
        error: newer.error,
        capability: 'build',
        tenant: 'acme',
      });
      expect(await letters.refusal('other')).toBeUndefined();
    });

    it('forgets each refusal with its dead letter', async () => {
      await letters.keep([newer, older]);
      await letters.settle([keyOf(newer)], 'discarded');
      expect(await letters.refusal('order-1')).toMatchObject({ letter: 'b' });
      await letters.settle([keyOf(older)], 'redriven');
      expect(await letters.refusal('order-1')).toBeUndefined();
    });
  });

  describe('indexes and counts', () => {
    const at = (second: number): string => new Date(Date.UTC(2026, 0, 1, 0, 0, second)).toISOString();
    const failed = (id: string, second: number, message: string, over: Partial<DeadLetter> = {}) =>
      aLetter(id, { died_at: at(second), error: { code: 'E', message }, ...over });

    it('counts the messages of a cause until its dead letters are settled', async () => {
      const kept = [failed('a', 1, 'no order 1'), failed('b', 2, 'no order 1'), failed('c', 3, 'no order 2')];
      await letters.keep([...kept, ...kept]);
      const [tally] = await letters.tallies({ times: [Date.parse(at(2))] });
      expect(tally).toMatchObject({ count: 3, firstAt: Date.parse(at(1)), newest: { id: 'c' }, recent: [2] });
      expect(Object.fromEntries(tally!.messages)).toEqual({ 'no order 1': 2, 'no order 2': 1 });
      await letters.settle(kept.slice(1).map(keyOf), 'discarded');
      const [rest] = await letters.tallies({});
      expect([[...rest!.messages], rest!.counters.get('bytes')]).toEqual([[['no order 1', 1]], 2]);
      await letters.settle([keyOf(kept[0]!)], 'discarded');
      expect(await letters.tallies({})).toEqual([]);
    });

    it('does not count a dead letter whose task was redriven', async () => {
      await letters.keep([await dead('a'), await dead('b')]);
      await world.store.redrive({ id: 'a', death: 1 });
      expect(await letters.tallies({})).toMatchObject([{ count: 1 }]);
    });

    it('reads only the dead letters of a name, cause or capability', async () => {
      const hot = failed('hot', 1, 'too hot', { message_id: 'order 1' });
      await letters.keep([hot, failed('cold', 2, 'too cold', { capability: 'docs' }), await dead('t')]);
      expect(await all({ names: ['t', 'order 1', 'none'] }).then((ids) => ids.sort())).toEqual(['hot', 't:1']);
      expect(await all({ fingerprint: hot.fingerprint.slice(0, 6) })).toEqual(['hot']);
      expect(await all({ capability: 'docs' })).toEqual(['cold']);
    });

    it('resumes among dead letters of the same millisecond', async () => {
      await letters.keep([
        failed('z', 1, ''),
        ...['a', 'b', 'c', 'd'].map((id) => failed(id, 2, '')),
        failed('y', 3, ''),
      ]);
      expect(await all({ pageSize: 2 })).toEqual(['y', 'd', 'c', 'b', 'a', 'z']);
      expect(await all({ pageSize: 1, before: [Date.parse(at(2)), 'c'] })).toEqual(['b', 'a', 'z']);
    });

    it('links a run when a handler adopts its dead task', async () => {
      await letters.keep([await dead('a')]);
      expect(await letters.linkedRuns()).toEqual([]);
      await world.store.taskTimes(['a'], { id: '#failure:a caller', instance: '' });
      expect(await letters.linkedRuns()).toEqual(['a']);
    });
  });

  describe('retention', () => {
    async function expire(): Promise<void> {
      world.pass(2 * RETENTION);
      while ((await world.store.expire(100)) === 100);
    }
    async function failRun(): Promise<DeadLetter> {
      await stage.submitTasks('r', [
        aTask('r.a'),
        aTask('r.b', { dependencies: [{ key: 'a', rule: 'fail' }] }),
        aTask('r.c', { dependencies: [{ key: 'b', rule: 'fail' }] }),
      ]);
      await stage.complete('r.a');
      await stage.run('r.b', DIE);
      const letter = await letterOf('r.b', { run: 'r' });
      await letters.keep([letter]);
      await world.store.markDeadLettersPublished([{ id: 'r.b', death: 1 }]);
      return letter;
    }

    it('keeps the run of a dead letter, which can be redriven even while a check is overdue', async () => {
      await failRun();
      await expire();
      world.pass(2 * RETENTION);
      expect(await world.store.redrive({ id: 'r.b', death: 1 })).toMatchObject({ outcome: 'redriven' });
      await stage.complete('r.b', 'r.c');
      expect(await world.store.findRun('r')).toMatchObject({ status: 'completed' });
      await expire();
      expect(await world.store.findRun('r')).toBeUndefined();
    });

    it('deletes the run once its dead letter is discarded', async () => {
      const letter = await failRun();
      await expire();
      expect(await stage.statuses('r.a')).toEqual(['completed']);
      await letters.settle([keyOf(letter)], 'discarded');
      await expire();
      expect(await stage.statuses('r.a', 'r.b', 'r.c')).toEqual(['unknown', 'unknown', 'unknown']);
    });

    it.each(['s', 'r', 'r.b'])('keeps a handler that has read the failure of %s, until the discard', async (target) => {
      const letter = target === 's' ? await dead('s') : await failRun();
      await letters.keep([letter]);
      await world.store.markDeadLettersPublished([{ id: letter.task!, death: 1 }]);
      await stage.submit('p');
      const wait = { isKeyed: false, attempt: 1 };
      await recordWait(world.store, await stage.claim('p'), target, wait, true);
      await stage.finish('p');
      await expire();
      expect(await findWait(world.store, 'p', [target])).toMatchObject({ wait });
      expect(adoptersAmong(await world.store.readers(target[0]!), [target])).toEqual(['p']);
      await letters.settle([keyOf(letter)], 'discarded');
      await expire();
      await expire();
      expect(await stage.statuses('p', letter.task!)).toEqual(['unknown', 'unknown']);
    });

    it('keeps a standalone task with a request for a reply, which its replay needs', async () => {
      await stage.submit('s', { reply: '{}' });
      await stage.run('s', DIE);
      await letters.keep([await letterOf('s')]);
      await world.store.markDeadLettersPublished([{ id: 's', death: 1 }]);
      await world.store.settleReplies(await world.store.reserveReplies(1));
      await expire();
      expect(await stage.status('s')).toBe('dead attempts_exhausted');
    });

    it('keeps a standalone task only if its id looks like that of a task in a run', async () => {
      await letters.keep([await dead('plain'), await dead('order.7')]);
      await world.store.markDeadLettersPublished(['plain', 'order.7'].map((id) => ({ id, death: 1 })));
      await expire();
      expect(await stage.statuses('plain', 'order.7')).toEqual(['unknown', 'dead attempts_exhausted']);
    });
  });

  describe('retiring a dead task', () => {
    it('invalidates its dead letter, indexed or not, and refuses a redrive', async () => {
      const [indexed, late] = [await dead('a'), await dead('b')];
      await letters.keep([indexed]);
      for (const id of ['a', 'b', 'a']) expect(await world.store.retire(id, 'w')).toEqual({ outcome: 'retired' });
      expect(await letters.keep([late])).toEqual(['gone']);
      expect(await all()).toEqual([]);
      expect(await world.store.redrive({ id: 'a', death: 1 })).toEqual({ outcome: 'retired', workflow: 'w' });
      expect(await world.store.find('a')).toMatchObject({ status: 'dead', retired_by: 'w' });
    });

    it('changes nothing after a redrive', async () => {
      await dead('a');
      await world.store.redrive({ id: 'a' });
      expect(await world.store.retire('a', 'w')).toEqual({ outcome: 'not_dead', state: 'ready' });
      expect(await world.store.find('a')).not.toHaveProperty('retired_by');
      expect(await world.store.retire('never', 'w')).toEqual({ outcome: 'unknown' });
    });

    it('is handed to a manager, even if one was publishing the dead letter at that moment', async () => {
      const { store } = world;
      await dead('a');
      const publishing = await store.reserveDeadLetters(10);
      await store.retire('a', 'w');
      await store.markDeadLettersPublished(publishing);
      const retired = await store.reserveDeadLetters(10);
      expect(retired).toEqual([{ id: 'a', death: 1, isRetired: true }]);
      await store.markDeadLettersPublished(retired);
      await store.retire('a', 'w');
      expect(await store.unpublishedDeadLetters()).toEqual([]);
    });
  });

  describe('the dead letter index', () => {
    it('returns dead letters unchanged, newest first', async () => {
      const first = await dead('a', { excerpt: 'ü\u0000"\\', error: { code: 'X', message: 'y', stack: 'at z' } });
      world.pass(10);
      const second = await dead('b');
      const stray = aLetter('aside-1', { died_at: new Date(world.now() + 5).toISOString() });
      expect(await letters.keep([first, second, stray])).toEqual(['kept', 'kept', 'kept']);
      expect(await all()).toEqual(['aside-1', 'b:1', 'a:1']);
      expect(await letters.find('a:1')).toEqual(first);
      expect(await letters.find('aside-1')).toEqual(stray);
      expect(await letters.find('never')).toBeUndefined();
      expect(await letters.count()).toBe(3);
      const died = Date.parse(second.died_at);
      expect(await all({ since: died })).toEqual(['aside-1', 'b:1']);
      expect(await all({ until: died })).toEqual(['b:1', 'a:1']);
      expect(await all({ since: died, until: died })).toEqual(['b:1']);
    });

    it('indexes a dead letter once, however often it is added', async () => {
      const letter = await dead('a');
      const other = await world.anotherLetters();
      expect(await letters.keep([letter])).toEqual(['kept']);
      expect(await other.keep([letter, letter])).toEqual(['known', 'known']);
      expect(await letters.count()).toBe(1);
    });

    it('does not index an obsolete dead letter', async () => {
      const letter = await dead('a');
      await world.store.redrive({ id: 'a' });
      expect(await letters.keep([letter])).toEqual(['gone']);
      world.pass(1);
      await stage.run('a', DIE);
      expect(await letters.keep([letter])).toEqual(['gone']);
      expect(await letters.keep([await letterOf('a')])).toEqual(['kept']);
      expect(await all()).toEqual(['a:2']);
    });

    it('hides a dead letter whose task was redriven by any caller', async () => {
      await letters.keep([await dead('a'), await dead('b')]);
      await world.store.redrive({ id: 'a', death: 1 });
      expect(await letters.find('a:1')).toBeUndefined();
      expect(await all()).toEqual(['b:1']);
      expect(await letters.count()).toBe(1);
    });

    it('keeps a dead letter whose task was deleted, and distinguishes it from a later task with the same id', async () => {
      const letter = await dead('a');
      await letters.keep([letter]);
      await world.store.markDeadLettersPublished([{ id: 'a', death: 1 }]);
      world.pass(RETENTION + 1);
      expect(await world.store.expire(10)).toBe(1);
      expect(await letters.find('a:1')).toEqual(letter);
      const again = await dead('a');
      expect(again.id).toBe(letter.id);
      expect(await letters.find('a:1')).toBeUndefined();
      expect(await letters.keep([again])).toEqual(['kept']);
      expect(await letters.keep([letter])).toEqual(['gone']);
      expect(await letters.find('a:1')).toEqual(again);
    });

    it('holds the dead letter of a message without a task until the task exists', async () => {
      const letter = aLetter('broker-1', { task: 'x', run: 'x', reason: 'delivery_limit' });
      expect(await letters.keep([letter])).toEqual(['kept']);
      await stage.submit('x');
      expect(await letters.find('broker-1')).toBeUndefined();
      expect(await letters.check([keyOf(letter)])).toEqual(['gone']);
    });

    it('checks a dead letter without indexing it', async () => {
      const [known, missing, gone] = [await dead('a'), await dead('b'), await dead('c')];
      await letters.keep([known, gone]);
      await world.store.redrive({ id: 'c' });
      expect(await letters.check([known, missing, gone].map(keyOf))).toEqual(['known', 'missing', 'gone']);
      expect(await all()).toEqual(['a:1']);
    });
  });

  describe('a settled dead letter', () => {
    it('is settled by only one of two callers, and is not restored by its message', async () => {
      const other = await world.anotherLetters();
      const stray = aLetter('aside-1');
      const task = await dead('a');
      await letters.keep([stray, task]);
      const marks = [stray, task].map(keyOf);
      const answers = await Promise.all([letters.settle(marks, 'discarded'), other.settle(marks, 'discarded')]);
      expect(answers.flat().sort()).toEqual([false, false, true, true]);
      expect(await letters.keep([stray, task])).toEqual(['gone', 'gone']);
      expect(await letters.check(marks)).toEqual(['gone', 'gone']);
      expect(await letters.count()).toBe(0);
    });

    it('can be indexed again after an undone discard, but not after a redrive', async () => {
      const [discarded, redriven] = [aLetter('aside-1'), aLetter('aside-2')];
      await letters.keep([discarded, redriven]);
      await letters.settle([keyOf(discarded)], 'discarded');
      await letters.settle([keyOf(redriven)], 'redriven');
      await letters.restore([discarded, redriven].map(keyOf));
      expect(await letters.keep([discarded, redriven])).toEqual(['kept', 'gone']);
    });

    it('expires after 30 days', async () => {
      const letter = aLetter('aside-1');
      await letters.settle([keyOf(letter)], 'redriven');
      world.pass(30 * 86_400_000 - 1);
      await letters.settle([keyOf(aLetter('aside-3'))], 'redriven');
      expect(await letters.keep([letter])).toEqual(['gone']);
      world.pass(1);
      await letters.settle([keyOf(aLetter('aside-2'))], 'redriven');
      expect(await letters.keep([letter])).toEqual(['kept']);
    });

    it('does not affect a later failure with the same name', async () => {
      const early = aLetter('a:1', { task: 'a', death: 1 });
      await letters.settle([keyOf(early)], 'redriven');
      const late = await dead('a');
      expect(await letters.keep([late])).toEqual(['kept']);
      expect(await letters.settle([keyOf(early)], 'redriven')).toEqual([false]);
      expect(await letters.find('a:1')).toEqual(late);
    });
  });

  describe('an edited body', () => {
    const edited = { body: '{"a":1}', edits: [{ by: 'ann', at: 'now', before: 'x', after: 'y' }] };

    it('is stored and deleted with its dead letter', async () => {
      const letter = await dead('a');
      expect(await letters.edit(keyOf(letter), edited, 0)).toBe('gone');
      await letters.keep([letter]);
      expect(await letters.edit(keyOf(letter), edited, 0)).toBe('edited');
      expect(await letters.edited(['a:1', 'b:1'])).toEqual(new Map([['a:1', edited]]));
      await letters.keep([letter]);
      expect((await letters.edited(['a:1'])).size).toBe(1);
      await letters.settle([keyOf(letter)], 'redriven');
      expect((await letters.edited(['a:1'])).size).toBe(0);
    });

    it('is accepted only from the first of two concurrent editors, idempotently', async () => {
      const letter = await dead('a');
      await letters.keep([letter]);
      const other = { body: '{"a":2}', edits: [{ by: 'ben', at: 'now', before: 'x', after: 'z' }] };
      const next = { body: '{"a":3}', edits: [...edited.edits, { by: 'ben', at: 'now', before: 'y', after: 'w' }] };
      const answers = [];
      for (const [given, read] of [
        [edited, 0],
        [other, 0],
        [edited, 0],
        [next, 1],
        [next, 0],
      ] as const)
        answers.push(await letters.edit(keyOf(letter), given, read));
      expect(answers).toEqual(['edited', 'changed', 'edited', 'edited', 'edited']);
      expect(await letters.edited(['a:1'])).toEqual(new Map([['a:1', next]]));
    });

    it('is rejected for an obsolete dead letter', async () => {
      const letter = await dead('a');
      await letters.keep([letter]);
      await world.store.redrive({ id: 'a' });
      expect(await letters.edit(keyOf(letter), edited, 0)).toBe('gone');
    });
  });

  it('records the version on which a capability last completed', async () => {
    const success = { capability: 'build', at: '2026-01-02T03:04:05.678Z', agent: 'ann', version: '1', schema: 's' };
    await letters.recordSuccess(success);
    await letters.recordSuccess({ ...success, version: '2' });
    await letters.recordSuccess({ ...success, version: 'late', at: '2000-01-01T00:00:00.000Z' });
    await letters.recordSuccess({ ...success, capability: '__proto__' });
    expect(await letters.successes()).toEqual(
      new Map([
        ['build', { ...success, version: '2' }],
        ['__proto__', { ...success, capability: '__proto__' }],
      ]),
    );
    await letters.forgetSuccess('__proto__');
    await letters.forgetSuccess('never-seen');
    expect([...(await letters.successes()).keys()]).toEqual(['build']);
  });

  it('replaces the details of a dead letter only while it is indexed', async () => {
    const letter = await dead('a');
    const held = { ...letter, error: { code: 'CHANGE_LOST', message: 'Held' } };
    await letters.replace(held);
    expect(await letters.find(letter.id)).toBeUndefined();
    await letters.keep([letter]);
    await letters.replace(held);
    await letters.keep([letter]);
    expect(await letters.find(letter.id)).toEqual(held);
  });
}
