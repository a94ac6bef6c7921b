// A project that links to a checkout, as `npm link` and `npm install FOLDER` do. Jest then transforms all of dist/,
// because the real path is not below node_modules.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { aFolder, root, run } from '../support/muster-program.js';

const TEST = `
const { agent, capability, connect, workflow } = require('muster');
const transformed = () => Object.keys(require.cache).filter((file) => /(?<!node_modules.*)\\.js$/.test(file));
const double = capability('double').handle(({ n }) => 2 * n);
const twice = workflow('twice', async ({ n }, flow) => flow.task('second', 'double', { n: await flow.step('first', () => 2 * n) }));

let client, doubler;
// Also after a failure, so that Jest exits and reports it.
afterEach(async () => {
  await doubler?.stop();
  await client?.close();
});

test('doubles', async () => {
  const before = transformed();
  client = await connect({ memory: true });
  doubler = await agent('doubler', [double, twice]).start(client);
  expect(await client.result(await client.submit('twice', { n: 21 }))).toBe(84);
  // Transforming counts against the test's five seconds, so only a few files may be loaded this late.
  expect(before.length).toBeGreaterThan(100);
  expect(transformed().slice(before.length + 10)).toEqual([]);
});`;

it('can be tested in Jest without any configuration, with an empty cache', async () => {
  const project = aFolder();
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/muster'));
  writeFileSync(join(project, 'package.json'), '{"private": true}');
  writeFileSync(join(project, 'double.test.js'), TEST);
  const program = run(project, [join(root, 'node_modules/jest/bin/jest.js'), `--cacheDirectory=${aFolder()}`]);
  expect({ code: await program.ended, output: program.err() }).toEqual({
    code: 0,
    output: expect.stringContaining('1 passed'),
  });
});
