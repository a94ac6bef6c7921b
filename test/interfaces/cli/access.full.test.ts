// `muster access`, with the real program.
import { hostname } from 'node:os';
import { itUnless } from '../../support/skip.js';
import { type World, world } from '../../support/world.js';
import { type Environment, environmentOf, json, start } from './terminal.js';

jest.setTimeout(60_000);

/** The uid from the Dockerfile, which has no passwd entry. */
const IMAGE_UID = 10_001;

let w: World;
let env: Environment;
beforeAll(async () => {
  w = await world();
  env = environmentOf(w);
});
afterAll(() => w.close());

itUnless(process.getuid?.() !== 0 && 'needs root')(
  'a user without a name can create keys, and appears in the journal',
  async () => {
    const words = ['access', 'keys', 'create', '--role', 'viewer', '--label', 'in a container'];
    const made = await start(words, { ...env, MUSTER_ACTOR: undefined }, '', IMAGE_UID).ended;
    expect(made).toMatchObject({ code: 0, out: expect.stringMatching(/^mst_/) });
    const { document } = await json(['journal'], env);
    expect(document).toMatchObject([{ action: 'key.create', actor: `uid-${IMAGE_UID}@${hostname()}` }]);
  },
);
