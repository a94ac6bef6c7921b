// What the requests of an HTTP agent's step read from Redis.
import { serving } from '../../support/http.js';
import { HttpAgent } from '../../support/http-agent.js';
import { sharedRedisUrl } from '../../support/shared-servers.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { world } from '../../support/world.js';

jest.setTimeout(120_000);
const STEPS = 10;

it('a step reads no more for a large input of its workflow than for a small one', async () => {
  const w = await world();
  await w.manager();
  const proxy = await TcpProxy.start(sharedRedisUrl());
  const http = await serving(await w.connect('api', { REDIS_URL: proxy.url }));
  const ann = new HttpAgent(http.api.url, 'ann');

  async function bytesPerStep(inputBytes: number): Promise<number> {
    await w.client.submit('ship', { text: 'x'.repeat(inputBytes) }, { budget: { usd: 100 } });
    const { id, token } = await ann.one();
    const post = async (verb: string, body: object) => {
      const response = await ann.post(`/agents/ann/tasks/${id}/${verb}`, { token, ...body });
      expect(response.body?.code).toBeUndefined();
      return response.body;
    };
    let turns = 0;
    const turn = (...steps: object[]) => post('steps', { turn: ++turns, versions: ['1'], steps });
    await turn();
    const before = proxy.receivedBytes;
    for (let n = 0; n < STEPS; n++) {
      const step = { kind: 'step', name: `step ${n}` };
      const [{ ticket }] = (await turn(step)).run;
      await post('spend', { used: { usd: 1 } });
      expect((await turn({ ...step, ticket, outcome: { output: n } })).completions).toEqual([{ ...step, output: n }]);
    }
    const bytes = proxy.receivedBytes - before;
    await ann.say('complete', { id, token }, { output: null });
    return bytes / STEPS;
  }

  try {
    await ann.register([], { capabilities: [{ name: 'ship', tags: ['workflow'] }] });
    const small = await bytesPerStep(10);
    const large = await bytesPerStep(200_000);
    expect(large).toBeLessThan(1.5 * small);
  } finally {
    await http.stop();
    await w.close();
    await proxy.stop();
  }
});
