import { agent, type Client, capability, connect, workflow } from 'muster';
import { mergeSome } from '../../../../src/core/data/output/merger.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { testSeeds } from '../../../support/seeds.js';
import { entriesOf, recordEnder } from './reading.js';

let client: Client;
beforeAll(async () => {
  client = await connect({ memory: true });
});
afterAll(() => client.close());

async function mergeAll({ instance }: Client): Promise<void> {
  while (await mergeSome(instance.ports, 0));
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

it.each(testSeeds(3))('readers get the same entries after a merge, from every cursor (seed %i)', async (seed) => {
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
