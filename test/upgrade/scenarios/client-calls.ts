// Plain handlers whose calls of `context.client` and of once() are recorded, and must not take effect again.
import type { Context } from 'muster';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import { ENDS_IN_DOWNTIME_MS, type Scenario, type Script } from './scenario.js';

const CHILDREN = ['twin', 'twin', 'keyed', 'inner'];

/** Makes each kind of recorded call, is interrupted by `pause`, and then makes a call that equals two earlier ones. */
const callsAround =
  (pause: (context: Context, script: Script) => Promise<unknown>): Scenario['handler'] =>
  async (context, script) => {
    const { client, once } = context;
    const { effect, job } = script;
    const submit = async (name: string, options = {}) => (await client.submit('work', job(name), options)).id;
    const children = [
      await submit('twin'),
      await submit('twin'),
      await submit('keyed', { idempotencyKey: `keyed ${context.id}` }),
      await once('inner', () => submit('inner')),
    ];
    const reply = await client.request('main', 'work', job('asked'));
    const thread = await client.threads.open('Order 7', { ticket: context.id });
    await thread.send('Ordered');
    const payment = await once('card', () => script.fails('card')).catch(() => once('debit', () => effect('debit')));
    await once('pausing', () => effect('pausing'));
    await pause(context, script);
    await client.result(await submit('twin'));
    return { children: children.toSorted(), reply, thread: thread.id, payment };
  };

async function untilPaused(s: BeforeUpgrade, status: 'suspended' | 'retrying' | 'running', options = {}) {
  await s.start('handler', options);
  await s.untilEffect('pausing');
  await s.untilStatus(status);
  const children = (await s.client.tasks({ parent: s.id })).filter(({ parameters }) =>
    CHILDREN.includes((parameters as { name: string }).name),
  );
  if (children.length !== CHILDREN.length) throw new Error(`The handler has submitted ${children.length} tasks.`);
  for (const { id } of children) await s.untilStatus('completed', id);
  s.notes.children = JSON.stringify(children.map(({ id }) => id).toSorted());
}

async function repeatsNoCall(s: AfterUpgrade, effects: readonly string[] = []): Promise<void> {
  await s.result();
  const threads = await s.client.threads.list({ ticket: s.id });
  expect(threads).toHaveLength(1);
  const thread = (await s.client.threads.get(threads[0]!.id))!;
  expect(await thread.messages()).toMatchObject([{ text: 'Ordered' }]);
  const children = JSON.parse(s.notes.children!) as string[];
  await s.completes({ children, reply: 'asked done', thread: thread.id, payment: 'debit done' }, [...effects, 'twin']);
}

export const clientCalls: Scenario[] = [
  {
    name: 'a handler with recorded calls that waits for approval',
    since: '0.7.0',
    handler: callsAround((context) => context.approval('continue')),
    arrange: (s) => untilPaused(s, 'suspended'),
    async check(s) {
      expect(await s.client.approve(s.id)).toBe(true);
      await repeatsNoCall(s);
    },
  },
  {
    name: 'a handler with recorded calls and a single attempt that waits for a subtask',
    since: '0.7.0',
    handler: callsAround((context, { job }) => context.subtask('wait', 'queued', job('child'))),
    arrange: (s) => untilPaused(s, 'suspended', { retry: { max_attempts: 1 } }),
    check: (s) => repeatsNoCall(s, ['child']),
  },
  {
    name: 'a handler with recorded calls that waits for its retry',
    since: '0.7.0',
    handler: callsAround(async (_, { fails }) => fails('ship', ENDS_IN_DOWNTIME_MS)),
    arrange: (s) => untilPaused(s, 'retrying'),
    check: (s) => repeatsNoCall(s, ['ship']),
  },
  {
    name: 'a handler with recorded calls that was killed',
    since: '0.7.0',
    handler: callsAround((_, { hangs }) => hangs('ship')),
    async arrange(s) {
      await untilPaused(s, 'running');
      await s.untilEffect('ship');
    },
    check: (s) => repeatsNoCall(s, ['ship']),
  },
];
