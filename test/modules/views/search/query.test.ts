// The search syntax, and `muster search`'s operation on a fleet in memory.
import { agent, capability, connect, workflow } from 'muster';
import { parseSearch, timeOf } from '../../../../src/modules/views/search/rules.js';
import { summaryOf } from '../../../../src/modules/views/search/summary.js';
import { serving } from '../../../support/http.js';

it.each([
  ['', []],
  [
    'state:failed label:team=a since:1h',
    [
      ['state', 'failed'],
      ['label', 'team=a'],
      ['since', '1h'],
    ],
  ],
  [
    'no state:failed  answer',
    [
      ['state', 'failed'],
      ['text', 'no answer'],
    ],
  ],
  [
    'label:"customer=Acme Inc" "state:x',
    [
      ['label', 'customer=Acme Inc'],
      ['text', 'state:x'],
    ],
  ],
  ['invalid state: open', [['text', 'invalid state: open']]],
  ['tenant: acme', [['tenant', 'acme']]],
  ['Error: https://a.example state:', [['text', 'Error: https://a.example']]],
])('parses the search %j', (typed, filters) => expect(parseSearch(typed)).toEqual(filters));

it('reads ages and times, and nothing else', () => {
  const now = Date.parse('2026-01-02T03:00:00Z');
  const times = ['1.5h', '2026-01-02', '2026-01-02T03:00+01:00', '9999w'].map((typed) => timeOf(typed, now));
  expect(times).toEqual([now - 5_400_000, now - 10_800_000, now - 3_600_000, 0]);
  for (const typed of ['', '1', 'h', '-1h', 'May 1', '2026-13-01', '2026-01-02T03:00'])
    expect(timeOf(typed, now)).toBeUndefined();
});

it('lists a workflow once, with the cost or error of its steps', async () => {
  const draft = capability('draft').handle((_, { spend }) => spend({ usd: 0.25 }).then(() => 'text'));
  const article = workflow('article', async (_, flow) => {
    await flow.task('first version', 'draft', {});
    await flow.task('second version', 'draft', {});
  });
  const burn = capability('burn').handle(() => {
    throw Object.assign(new Error('it burned'), { retryable: false });
  });
  const inner = workflow('inner', (_, flow) => flow.task('heat', 'burn', {}));
  const outer = workflow('outer', (_, flow) => flow.task('bake', 'inner', {}));
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const [http, ann] = await Promise.all([
    serving(client),
    agent('ann', [draft, article, burn, inner, outer]).start(client),
  ]);
  try {
    const task = await client.submit('article', {}, { labels: { team: 'web' } });
    await client.result(task);
    const found = async (path: string) => (await http.ask(`GET /api/v1/${path}`)).body.items;
    expect(await found('executions?since=1h&label=team%3Dweb')).toMatchObject([
      { id: task.id, name: 'article', state: 'completed', descendants: 2, cost: { usd: 0.5 } },
    ]);
    expect(await found('executions?until=1h')).toEqual([]);
    expect(await found('tasks?text=SECOND')).toMatchObject([{ path: 'article / second version' }]);
    expect(await found('workflows?status=completed')).toHaveLength(1);
    expect(await found('workflows?status=failed')).toEqual([]);
    expect((await http.ask('GET /api/v1/executions?since=yesterday')).body.detail).toContain('an age such as 15m');
    await client.outcome(await client.submit('outer', {}));
    expect(await found('executions?text=burned')).toMatchObject([
      { name: 'outer', state: 'failed', error: "Step 'bake' failed: Step 'heat' failed: it burned" },
    ]);
  } finally {
    await Promise.all([http.stop(), ann.stop()]);
    await client.close();
  }
});

it.each([
  [{}, undefined],
  [null, undefined],
  ['two\n  lines', 'two lines'],
  [{ order: 17, items: ['a'], password: 'hunter2' }, 'order: 17 · items: ["a"] · password: [redacted]'],
  [{ messages: ['first', 'last'].map((content) => ({ role: 'user', content })), customer: 'ann' }, 'last'],
  [{ question: { role: 'user', parts: [{ type: 'file' }, { type: 'text', text: 'Is it late?' }] } }, 'Is it late?'],
  [{ role: 'user', name: 'ann' }, 'role: user · name: ann'],
  [{ text: 'long '.repeat(99) }, `text: ${'long '.repeat(30)}lon…`],
])('summarizes the input %j', (input, summary) => expect(summaryOf(input)).toBe(summary));
