// Runs the examples in the guides on limits, scheduling and ordering against real servers.
import { capability } from '../../../src/core/worker/capability.js';
import { environmentOf, muster } from '../../interfaces/cli/terminal.js';
import { commandsOf, examplesOf, runExample } from '../../support/examples.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
  await w.join(
    'greeter',
    capability('greet').handle((input) => `Hello, ${(input as { name: string }).name}`),
  );
});
afterAll(() => w.close());

describe.each(['guides/limits.md', 'guides/scheduling.md', 'guides/ordering.md'])('%s', (page) => {
  it.each(examplesOf(page))(
    'the example under "$under" works as documented',
    async ({ code }) => {
      await runExample(code, w.client);
    },
    60_000,
  );

  it('the commands work as documented', async () => {
    const env = environmentOf(w);
    for (const [program, ...words] of commandsOf(page)) {
      expect(program).toBe('muster');
      const { code, err } = await muster(words, env);
      expect([words, code, err]).toEqual([words, 0, '']);
    }
  }, 120_000);
});
