// Merging changes what is stored, and nothing that a reader sees.
import { stepCountIs, streamText } from 'ai';
import { agent, type Client, capability, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { mergeSome } from '../../../../src/core/data/output/merger.js';
import { OutputWriter } from '../../../../src/core/data/output/writer.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { scripted, toolOf } from '../../../integrations/ai/scripted.js';
import { eventually } from '../../../support/eventually.js';
import { testSeeds } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';
import { entriesOf } from './reading.js';

let w: World;
let memory: Client;
beforeAll(async () => {
  w = await world();
  memory = await connect({ memory: true });
});
afterEach(() => w.endMembers());
afterAll(() => Promise.all([w.close(), memory.close()]));

async function mergeAll({ instance }: Client): Promise<void> {
  while (await mergeSome(instance.ports, 0));
}

/** Returns a function that writes now what the process would write within 20 ms. */
function recordEnder(): () => Promise<unknown> {
  const opened = jest.spyOn(OutputWriter.prototype, 'open').mock;
  return () => Promise.all(opened.results.map(({ value }) => value.flush()));
}

function aChunk(chance: Chance): unknown {
  const text = chance.one(['', 'a', '’ b', '\ud83d', '\ude00', 'line\n"']);
  return chance.one<unknown>([
    { type: 'text-delta', id: '0', delta: text },
    { type: 'text-delta', id: '0', delta: text },
    { type: 'text-delta', id: '1', delta: text, providerMetadata: { any: text } },
    { type: 'tool-input-delta', toolCallId: 'c', inputTextDelta: text },
    { type: 'text-delta', delta: 7 },
    { type: 'tool-output-available', toolCallId: 'c', output: 'in no history '.repeat(50) },
    text,
    null,
  ]);
}

describe.each([
  ['Redis', () => w.client],
  ['memory', () => memory],
])('in %s', (_, clientOf) => {
  it.each(testSeeds(3))('readers get the same entries after a merge, from every cursor (seed %i)', async (seed) => {
    const client = clientOf();
    const chance = new Chance(seed);
    const endRecords = recordEnder();
    const talk = workflow(capability(`talk-${seed}`), async (depth, flow) => {
      const { context } = flow;
      const speak = (name: string) => {
        let fails = chance.one([true, false, false]);
        const output = { page: `${name} ’"\n`.repeat(200) };
        const act = async () => {
          for (let n = chance.from(12, 20); n > 0; n--) {
            await context.emit(aChunk(chance));
            if (n % 4 === 0 || chance.one([true, false])) await endRecords();
          }
          if (fails) {
            fails = false;
            throw new Error('try again');
          }
          await context.emit({ type: 'tool-output-available', toolCallId: name, output });
          return output;
        };
        return flow.step(name, act, { retry: { base_ms: 1 } });
      };
      await speak('alone');
      await Promise.all([speak('left'), speak('right'), depth === 0 && flow.task('below', `talk-${seed}`, 1)]);
    });
    const running = await agent(`ann-${seed}`, talk, { concurrency: 4 }).start(client);
    const { id } = await client.submit(`talk-${seed}`, 0);
    await client.result(id);
    await running.stop();
    const read = async (tree: boolean) => {
      const all = await entriesOf(client, id, { tree });
      return [all, ...(await Promise.all(all.map(({ cursor }) => entriesOf(client, id, { tree, after: cursor }))))];
    };
    const before = JSON.stringify([await read(false), await read(true)]);
    await Promise.all([mergeAll(client), mergeAll(client)]);
    expect(JSON.stringify([await read(false), await read(true)]) === before).toBe(true);
    // The first page may have only the discarded chunks of a failed try.
    const pageAfter = (after: number) =>
      client.instance.ports.output.read({ channel: 'chunks', id, partition: 0, after, since: 0 }).then(Object);
    const pages = [await pageAfter(0)];
    while (pages.at(-1).more) pages.push(await pageAfter(pages.at(-1).next));
    expect(JSON.stringify(pages)).toMatch(/"parts":\[\d+,\d+,\d+,\d/);
    expect(JSON.stringify(pages)).not.toContain('alone ’');
  });
});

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
      return streamText({ model: ai.model({ ...base, doStream }), tools, stopWhen: stepCountIs(5), prompt: 'Go' }).text;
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
