// On random graphs, a guarded handler sees outside data only after an approval, and no other task is held. The handlers
// pass a flag wherever such data would flow, which is the model that the marks are compared with.
import * as fc from 'fast-check';
import { agent } from '../../../src/app/agent/define.js';
import { connect } from '../../../src/app/client/connect.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';

const EDGES = ['subtask', 'result', 'unawaited', 'dependency', 'request', 'browse', 'fail once'] as const;
type Node = { isGuarded: boolean; actions: { edge: (typeof EDGES)[number]; first: Node; second: Node }[] };
type Input = { node: Node; isDirty: boolean };

const nodeOf = (depth: number): fc.Arbitrary<Node> => {
  const leaf = fc.record({ isGuarded: fc.boolean(), actions: fc.constant(null).map(() => []) });
  if (depth === 0) return leaf;
  const action = fc.record({ edge: fc.constantFrom(...EDGES), first: nodeOf(depth - 1), second: nodeOf(depth - 1) });
  return fc.record({ isGuarded: fc.boolean(), actions: fc.array(action, { maxLength: 3 }) });
};
const nameOf = ({ isGuarded }: Node): string => (isGuarded ? 'guarded' : 'open');

it('holds exactly the guarded tasks that outside data reaches', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const approved = new Set<string>();
  const unapproved: string[] = [];
  const failed = new Set<string>();
  const retry = { max_attempts: 5, base_ms: 1 };

  async function handle({ node, isDirty: given }: Input, context: Context): Promise<boolean> {
    let isDirty = false;
    const see = (data: unknown): void => {
      isDirty ||= data === true;
      if (isDirty && node.isGuarded && !approved.has(context.id)) unapproved.push(context.id);
    };
    for (const data of [given, ...Object.values(await context.dependencies())]) see(data);
    for (const [i, { edge, first, second }] of node.actions.entries()) {
      const key = `${context.id}/${i}`;
      const taskOf = (of: Node) => ({ capability: nameOf(of), parameters: { node: of, isDirty } });
      const submit = () => context.client.submit(nameOf(first), { node: first, isDirty }, { idempotencyKey: key });
      if (edge === 'subtask') see(await context.subtask(`${i}`, nameOf(first), { node: first, isDirty }));
      else if (edge === 'result') see(await context.client.result(await submit()));
      else if (edge === 'unawaited') await submit();
      else if (edge === 'request') see(await context.client.request('bob', 'fetch', first.isGuarded));
      else if (edge === 'browse') see(await context.markUntrusted('web').then(() => true));
      else if (edge === 'dependency') {
        const tasks = [
          { ...taskOf(first), key: 'a' },
          { ...taskOf(second), key: 'b', after: ['a'] },
        ];
        await context.client.run({ idempotency_key: key, tasks });
      } else if (!failed.has(key)) {
        failed.add(key);
        throw new Error('The first attempt fails');
      }
    }
    return isDirty;
  }
  const offers = [
    capability('open', { retry, breaker: false, untrusted: 'allow' }).handle(handle as never),
    capability('guarded', { retry, breaker: false, untrusted: 'ask' }).handle(handle as never),
  ];
  const fetch = capability('fetch', { untrusted: 'allow' }).handle(async (isFromWeb, context) => {
    if (isFromWeb) await context.markUntrusted('web');
    return isFromWeb;
  });
  const fetcher = await agent('bob', fetch, { concurrency: 200 }).start(client);
  const running = await agent('ann', offers, { concurrency: 8 }).start(client);
  try {
    const graphs = await fc.sample(nodeOf(3), { numRuns: 60 });
    await Promise.all(graphs.map((node) => client.submit(nameOf(node), { node, isDirty: false })));
    const tasks = await eventually(
      async () => {
        for (const { task } of await client.approvals()) {
          approved.add(task);
          await client.approve(task);
        }
        return client.tasks({ limit: 1000 });
      },
      (all) => all.every(({ finished_at }) => finished_at !== undefined),
    );
    expect(unapproved).toEqual([]);
    for (const { id, capability, error, result, untrusted } of tasks)
      expect({ id, error, isMarked: untrusted !== undefined, wasHeld: approved.has(id) }).toEqual({
        id,
        isMarked: result,
        wasHeld: result === true && capability === 'guarded',
      });
    expect(approved.size).toBeGreaterThan(10);
    expect(tasks.filter(({ result }) => result === false).length).toBeGreaterThan(10);
  } finally {
    await Promise.all([running.stop(), fetcher.stop()]);
    await client.close();
  }
});
