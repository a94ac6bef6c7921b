// Merging reduces the memory that the chunks of a task take in Redis.
import { stepCountIs, streamText } from 'ai';
import { workflow } from 'muster';
import { durable } from 'muster/ai';
import { scripted, toolOf } from '../../../integrations/ai/scripted.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';
import { entriesOf, recordEnder } from './reading.js';

let w: World;
beforeAll(async () => {
  w = await world();
});
afterAll(() => w.close());

describe('an ordinary request', () => {
  const words = (count: number, from: number) => Array.from({ length: count }, (_, n) => ` w${from + n}`);

  /** Five answers of 300 tokens, each stored in a record of its own, and five tool results of 20 kB. */
  async function request(): Promise<string> {
    const chat = workflow('chat', async (_, flow) => {
      const base = scripted(({ results }) => [['search', { n: results.length }]]);
      const doStream: typeof base.doStream = async (options) => {
        const { stream } = await base.doStream(options);
        async function* parts() {
          yield { type: 'text-start', id: 't' };
          for (const delta of words(300, 0)) {
            yield { type: 'text-delta', id: 't', delta };
            await new Promise(setImmediate);
            await endRecords();
          }
          yield { type: 'text-end', id: 't' };
          yield* stream;
        }
        return { stream: ReadableStream.from(parts()) as never };
      };
      const ai = durable(flow);
      const tools = ai.tools({ search: toolOf(({ n }) => ({ page: words(2900, 10_000 * (Number(n) + 1)).join('') })) });
      return streamText({
        model: ai.model({ ...base, doStream }, { emit: true }),
        tools,
        stopWhen: stepCountIs(5),
        prompt: 'Go',
      }).text;
    });
    const endRecords = recordEnder();
    await w.join('ann', chat);
    const { id } = await w.client.submit('chat');
    await w.client.result(id);
    return id;
  }

  it('is merged by a manager to less than a sixth of its size, and names the rest if its history is lost', async () => {
    const id = await request();
    const bytes = async () => {
      const keys = await w.redis.keys(`*:once:#*:chunks:${id}`);
      const sizes = await Promise.all(keys.map((key) => w.redis.memory('USAGE', key, 'SAMPLES', 0)));
      return sizes.reduce((sum: number, size) => sum + (size ?? 0), 0);
    };
    const [entries, before] = [await entriesOf(w.client, id), await bytes()];
    expect(before).toBeGreaterThan(350_000);
    await w.manager();
    await eventually(bytes, (after) => after < before / 6);
    expect(await entriesOf(w.client, id)).toEqual(entries);

    await w.client.instance.ports.workflows.delete(id);
    await expect(entriesOf(w.client, id)).rejects.toMatchObject({
      code: 'OUTPUT_GONE',
      message: expect.stringMatching(/no longer has a tool result.*after the cursor/),
    });
  });
});
