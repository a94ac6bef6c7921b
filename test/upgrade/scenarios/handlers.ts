// Handlers that are suspended, or were killed after an effect.
import type { Context } from 'muster';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import { ENDS_AFTER_UPGRADE_MS, MONTH_MS, type Scenario, type Script } from './scenario.js';

/** A handler with an effect and a subtask before its wait, and an effect after it. */
const around =
  (wait: (context: Context, script: Script) => Promise<unknown>): Scenario['handler'] =>
  async (context, script) => [
    await context.once('first', () => script.effect('first')),
    await context.subtask('second', 'work', script.job('second')),
    await context.once('waiting', () => script.effect('waiting')).then(() => wait(context, script)),
    await context.once('last', () => script.effect('last')),
  ];

const resumes = (s: AfterUpgrade, waitResult: unknown, effects: readonly string[] = []): Promise<void> =>
  s.completes(['first done', 'second done', waitResult, 'last done'], [...effects, 'last']);

async function suspended(s: BeforeUpgrade): Promise<void> {
  await s.start('handler');
  await s.untilEffect('waiting');
  await s.untilStatus('suspended');
}

const approval = around((context) => context.approval('wait', { question: 'Publish it?', expiresMs: MONTH_MS }));

export const handlers: Scenario[] = [
  {
    name: 'a handler that waits in context.subtask',
    handler: around((context, { job }) => context.subtask('wait', 'queued', job('child'))),
    arrange: suspended,
    check: (s) => resumes(s, 'child done', ['child']),
  },
  {
    name: 'a handler whose context.subtasks are half done',
    handler: around((context, { job }) => context.subtasks('wait', 'work', [job('a'), job('b', 'hangs'), job('c')])),
    async arrange(s) {
      await suspended(s);
      await Promise.all([s.untilJob('a', 'completed'), s.untilEffect('b'), s.untilJob('c', 'completed')]);
    },
    check: (s) => resumes(s, ['a done', 'b done', 'c done'], ['b']),
  },
  {
    name: 'a handler that waits in context.sleep',
    isLast: true,
    handler: around(async (context) => {
      const began = await context.once('began', () => Date.now());
      await context.sleep('wait', ENDS_AFTER_UPGRADE_MS);
      return Math.floor((Date.now() - began) / ENDS_AFTER_UPGRADE_MS);
    }),
    arrange: suspended,
    // 0: the timer fired early. If it had started again, the result would not come in time.
    check: (s) => resumes(s, 1),
  },
  {
    name: 'a handler that waits in context.approval',
    handler: approval,
    arrange: suspended,
    async check(s) {
      await s.isAsking('Publish it?');
      expect(await s.client.approve(s.id)).toBe(true);
      await resumes(s, true);
    },
  },
  {
    name: 'a handler with an approval that no agent has seen',
    handler: approval,
    arrange: suspended,
    whileDown: (s) => s.client.approve(s.id),
    check: (s) => resumes(s, true),
  },
  {
    name: 'a handler that waits in context.vote',
    handler: around(async (context) => {
      const options = { voters: ['dan'], timeoutMs: MONTH_MS };
      const vote = await context.once('vote', async () => (await context.client.votes.open('Merge?', options)).id);
      return (await context.vote(vote)).decision;
    }),
    arrange: suspended,
    async check(s) {
      const { votes } = await s.connectAs('dan');
      const waiting = await votes.waiting();
      expect(waiting).toMatchObject([{ question: 'Merge?' }]);
      await votes.cast(waiting[0]!, { choice: 'yes' });
      await resumes(s, 'approved');
    },
  },
  {
    name: 'a handler that was killed in context.once',
    handler: around((context, { effect, hangs }) =>
      context.once('charge', (key) => {
        effect(`key ${key}`);
        return hangs('charge');
      }),
    ),
    async arrange(s) {
      await s.start('handler');
      await s.untilEffect('charge');
    },
    check: (s) => resumes(s, 'charge done', [s.recorded.effects.find((name) => name.startsWith('key '))!, 'charge']),
  },
];
