// Debounced submissions from handlers, which run again after each wait. In memory, on virtual time.
import type { Offer } from '../../../src/core/worker/capability.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const debounced = { key: 'document', debounceMs: 5000 };
let world: ManualWorld;
let running: { stop(): Promise<unknown> };
let indexed: unknown[];

async function start(offer: Offer): Promise<void> {
  indexed = [];
  world = await ManualWorld.open();
  const index = capability('index').handle((input) => indexed.push(input));
  running = await agent('ann', [index, offer], { concurrency: 4 }).start(world.client);
}
afterEach(async () => {
  await world.until(running.stop());
  await world.close();
});

it('does not submit a merged input again when its handler resumes', async () => {
  await start(
    capability('edit').handle(async (input, context) => {
      const options = { unique: debounced, detached: true, idempotencyKey: `${context.id}/index` };
      const { id, deduplicated } = await context.client.submit('index', input, options);
      await context.sleep('pause', 600_000);
      return { id, deduplicated };
    }),
  );
  const results = [];
  for (const version of [1, 2, 3]) {
    results.push(world.client.result(await world.client.submit('edit', { version })));
    await world.advance(500);
  }
  const [first, ...merged] = (await world.until(Promise.all(results))) as { id: string }[];
  await world.advance(20_000);
  expect(indexed).toEqual([{ version: 3 }]);
  expect(merged).toEqual(Array(2).fill({ id: first!.id, deduplicated: true }));
});

it('refuses a debounced subtask', async () => {
  await start(
    capability('edit').handle((_, context) => context.subtask('index', 'index', {}, { unique: debounced } as object)),
  );
  const outcome = await world.until(world.client.outcome(await world.client.submit('edit')));
  expect(outcome).toMatchObject({ status: 'dead', error: { message: expect.stringContaining('cannot be debounced') } });
  expect(indexed).toEqual([]);
});
