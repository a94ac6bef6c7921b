// `muster access keys` against a real Redis: an agent key's capabilities are set at creation and shown in output.
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, muster } from './terminal.js';

jest.setTimeout(90_000);

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
});
afterAll(() => w.close());

it('creates and shows a key restricted to some capabilities of one agent, and requires that scope', async () => {
  const create = ['access', 'keys', 'create', '--role', 'agent', '--agent', 'miller', '--label', 'a mill'];
  const silent = await muster(create, env);
  expect(silent.code).toBe(2);
  expect(silent.err).toContain("1 to 256 capabilities by name, or '*' alone for any");
  const made = await json([...create, '--capability', 'mill', '--capability', 'bake'], env);
  expect(made).toMatchObject({ code: 0, document: { role: 'agent', agent: 'miller', capabilities: ['mill', 'bake'] } });
  await muster([...create, '--capability', '*'], env);
  const listed = await muster(['access', 'keys', 'list'], env);
  expect(listed.out).toMatch(/^id +role +agent +may offer +state/);
  expect(listed.out).toMatch(/agent +miller +mill bake +valid/);
  expect(listed.out).toMatch(/agent +miller +\* +valid/);
});
