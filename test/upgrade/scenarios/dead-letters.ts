// Dead letters that a replay must not simply run: superseded, edited and held ones.
import type { Context, Flow } from 'muster';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const NO_RETRY = { retry: { max_attempts: 1 } };

const letterPath = (task: string): string => `/api/v1/dead-letters/${task}:1`;
const letterOf = async ({ http }: Stage, task: string) => (await http.ask(`GET ${letterPath(task)}`)).body;

async function rename({ http }: Stage, task: string, name: string): Promise<void> {
  const patch = [{ op: 'replace', path: '/name', value: name }];
  const { status, text } = await http.ask(`PATCH ${letterPath(task)}`, { body: { patch } });
  if (status !== 200) throw new Error(`The edit failed: ${text}`);
}

const submitBroken = async (s: Stage, name: string, options = {}): Promise<string> =>
  (await s.client.submit('work', { ...s.job(name), before: 'fails' }, { ...NO_RETRY, ...options })).id;

async function replaysOnlyIfForced(s: AfterUpgrade, task: string, code: string): Promise<void> {
  const replay = async (more = {}) =>
    (await s.http.ask('POST /api/v1/dead-letters/replay', { body: { select: { task }, ...more } })).body;
  expect(await replay()).toMatchObject({ redriven: 0, refused: [{ code }] });
  expect(await replay({ force: 'still wanted' })).toMatchObject({ redriven: 1, refused: [] });
}

async function paysByDebit(target: Flow | Context, card: Promise<unknown>, debit: () => Promise<unknown>) {
  return [await card.catch(debit), await target.approval('ship')];
}

const untilPaidByDebit = (capability: string) => async (s: BeforeUpgrade) => {
  await s.start(capability);
  await s.untilAsking();
  await s.untilStatus('suspended');
  s.notes.card = await s.untilJob('card', 'dead');
  await s.untilDead(s.notes.card);
};

async function cardIsSuperseded(s: AfterUpgrade): Promise<void> {
  expect(await letterOf(s, s.notes.card!)).toMatchObject({ superseded: { by: s.id, cause: 'continued' } });
  await replaysOnlyIfForced(s, s.notes.card!, 'SUPERSEDED');
  expect(await s.result(s.notes.card)).toBe('card done');
  await s.client.approve(s.id);
  await s.completes(['debit done', true], ['card']);
}

export const deadLetters: Scenario[] = [
  {
    name: 'a dead letter that the fallback of a workflow has superseded',
    since: '0.3.0',
    workflow: (flow, { job, effect }) =>
      paysByDebit(flow, flow.task('card', 'work', job('card', 'fails'), NO_RETRY), () =>
        flow.step('debit', () => effect('debit')),
      ),
    arrange: untilPaidByDebit('flow'),
    check: cardIsSuperseded,
  },
  {
    name: 'a dead letter that the fallback of a handler has superseded',
    since: '0.3.0',
    handler: (context, { job, effect }) =>
      paysByDebit(context, context.subtask('card', 'work', job('card', 'fails'), NO_RETRY), () =>
        context.once('debit', () => effect('debit')),
      ),
    arrange: untilPaidByDebit('handler'),
    check: cardIsSuperseded,
  },
  {
    name: 'an approved task whose dead letter was edited, and needs a new approval',
    since: '0.3.0',
    async arrange(s) {
      s.notes.id = await submitBroken(s, 'small refund', { requiresApproval: true });
      await s.client.approve(s.id);
      await s.untilDead();
      await rename(s, s.id, 'large refund');
    },
    async check(s) {
      await s.replay();
      await s.untilStatus('blocked');
      expect(s.effects).toEqual([]);
      expect(await s.client.approve(s.id)).toBe(true);
      await s.completes('large refund done', ['large refund']);
    },
  },
];

export const heldDeadLetters: Scenario = {
  name: 'dead letters that a recovery has held',
  since: '0.3.0',
  isFirst: true,
  async arrange(s) {
    // Release 0.2.0 lacks this path.
    const { purge } = await import('../../../src/modules/storage/retention/purge.js');
    const { instance } = s.client;
    s.notes.edited = await submitBroken(s, 'edited');
    await s.untilDead(s.notes.edited);
    s.notes.purged = (await s.client.submit('work', s.job('purged'), { requiresApproval: true })).id;
    await s.loseInRedis(async () => {
      await rename(s, s.notes.edited!, 'corrected');
      await s.client.approve(s.notes.purged!);
      await s.client.result(s.notes.purged!);
      await purge(instance, { before: { ageMs: 0 }, dryRun: false });
    });
    await s.untilDead(s.notes.purged);
    s.notes.forgottenUntil = String(await instance.ports.recoveries![0]!.forgottenUntil());
  },
  async check(s) {
    const { edited, purged, forgottenUntil } = s.notes as Record<'edited' | 'purged' | 'forgottenUntil', string>;
    expect(await s.client.instance.ports.recoveries![0]!.forgottenUntil()).toBe(Number(forgottenUntil));
    expect(await letterOf(s, edited)).toMatchObject({ error: { code: 'CHANGE_LOST', cause: { code: 'BROKEN' } } });
    expect(await letterOf(s, purged)).toMatchObject({ error: { code: 'HISTORY_DELETED' } });
    await replaysOnlyIfForced(s, edited, 'FORGOTTEN');
    expect(await s.result(edited)).toBe('edited done');
    await replaysOnlyIfForced(s, purged, 'FORGOTTEN');
    // Redis has lost the approval too.
    expect(await s.client.approve(purged)).toBe(true);
    expect(await s.result(purged)).toBe('purged done');
    expect(s.effects).toEqual(['edited', 'purged']);
  },
};
