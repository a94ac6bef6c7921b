// A Pydantic AI agent in a plain handler, whose process is killed during each of its model calls and tool calls.
// test/promises/ does the same to a workflow.
import { followPlan, plan, type Stage, stage } from './stage.js';

jest.setTimeout(90_000);

let s: Stage;
beforeAll(async () => {
  s = await stage({ CRASHES: '1' }, { MUSTER_HEARTBEAT_MS: 500 });
});
afterAll(() => s.close());

it('repeats only the call in flight, and pays for each answer once', async () => {
  const seen = new Set<string>();
  s.server.reset((call) => {
    const request = JSON.stringify(call.body);
    if (seen.has(request)) return followPlan(call);
    seen.add(request);
    process.kill(Number([...s.python.stdout.matchAll(/child (\d+)/g)].at(-1)![1]), 'SIGKILL');
    return new Promise(() => undefined);
  });
  const prompt = plan([['search', { query: 'a' }]], [['transfer', { usd: 5 }]]);
  const id = await s.submit([{ prompt }], { budget: { usd: 1 } }, 'handle');

  expect(await s.result(id)).toEqual(['{"900":9223372036854775807,"17":1}, sent 5']);
  expect(s.server.calls.map(({ toolResults }) => toolResults.length)).toEqual([0, 0, 1, 1, 2, 2]);
  const [search, , transfer] = s.effects();
  expect(s.effects()).toEqual([search, search, transfer, transfer]);
  expect([search!.tool, transfer!.tool]).toEqual(['search', 'transfer']);
  // The killed calls are estimated.
  const { total, estimated } = await s.client.costs({ root: id });
  expect(total.tokens! - estimated!.tokens!).toBe(45);
  expect(total.usd! - estimated!.usd!).toBeCloseTo(0.000225, 8);
});
