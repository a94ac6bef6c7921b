// Jest loads only LangChain's CommonJS build, so a program in a child process checks the other one against dist.
import { execFile } from 'node:child_process';
import { cp, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { root } from '../../support/muster-program.js';

const PROGRAM = `
  import { FakeListChatModel } from '@langchain/core/utils/testing';
  import { agent, capability, connect } from 'muster';
  import 'muster/langgraph';

  const model = new FakeListChatModel({ responses: ['Hello'] });
  const ask = capability('ask').handle(async () => (await model.invoke('Hi', { callbacks: [] })).text);
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const worker = await agent('worker', ask).start(client);
  const task = await client.submit(ask, {});
  await client.result(task);
  console.log(JSON.stringify((await client.costs({ root: task })).total));
  await worker.stop();
  await client.close();
`;

it('charges the first call of a model that a program imports as an ES module', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', PROGRAM], { cwd: root });
  expect(JSON.parse(stdout).tokens).toBeGreaterThan(0);
});

it.each(['@langchain/core', 'alias'])('charges a model whose package has its own copy, %s', async (name) => {
  const folder = await mkdtemp(join(tmpdir(), 'muster-copies-'));
  try {
    const models = join(folder, 'app/node_modules/models');
    const filter = (file: string) => !/\.(map|c?ts)$/.test(file);
    const copy = join(models, 'node_modules', name);
    await cp(join(root, 'node_modules/@langchain/core'), copy, { recursive: true, filter });
    await writeFile(join(models, 'index.mjs'), `export * from '${name}/utils/testing';`);
    await symlink(join(root, 'node_modules'), join(folder, 'node_modules'));
    await symlink(root, join(folder, 'app/node_modules/muster'));
    const program = PROGRAM.replace('@langchain/core/utils/testing', 'models/index.mjs');
    const cwd = join(folder, 'app');
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd });
    expect(JSON.parse(stdout).tokens).toBeGreaterThan(0);
  } finally {
    await rm(folder, { recursive: true });
  }
});

it('charges a model whose package bundles its own copy', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'muster-bundle-'));
  try {
    const outfile = join(folder, 'models.mjs');
    const stdin = { contents: "export { FakeListChatModel } from '@langchain/core/utils/testing';", resolveDir: root };
    await build({ stdin, outfile, bundle: true, format: 'esm', platform: 'node', logLevel: 'error' });
    const program = PROGRAM.replace('@langchain/core/utils/testing', outfile);
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      cwd: root,
    });
    expect(JSON.parse(stdout).tokens).toBeGreaterThan(0);
  } finally {
    await rm(folder, { recursive: true });
  }
});
