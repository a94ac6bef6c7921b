// Builds the example clients with libraries from their registries, and runs them with the logins of a roster.
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../support/eventually.js';
import { itUnless } from '../support/skip.js';
import { Foreign, type Program } from './foreign.js';

jest.setTimeout(600_000);

const EXAMPLES = resolve(__dirname, '../../examples');
const exec = promisify(execFile);

interface Client {
  readonly serve: Program;
  /** Publishes a task for 'shout' with the text 'hello', and prints its id. */
  readonly publish: Program;
  /** An input with which the handler fails. */
  readonly failing: object;
}

const withCommands = (...program: [string, ...string[]]): Client => ({
  serve: [...program, 'serve'],
  publish: [...program, 'publish', 'first', 'shout', 'hello'],
  failing: { text: '' },
});

/** By the tool that builds it. */
const CLIENTS: Record<string, (cwd: string) => Promise<Client>> = {
  async python3(cwd) {
    await exec('python3', ['-m', 'pip', 'install', '--target', cwd, 'pika']);
    cpSync(join(EXAMPLES, 'protocol'), cwd, { recursive: true });
    return {
      serve: ['python3', join(cwd, 'agent.py')],
      publish: ['python3', join(cwd, 'publish_task.py'), 'shout', '{"text":"hello"}'],
      failing: { text: '', failures: 2 },
    };
  },
  async go(cwd) {
    await exec('go', ['build', '-buildvcs=false', '-o', join(cwd, 'client')], { cwd: join(EXAMPLES, 'amqp/go') });
    return withCommands(join(cwd, 'client'));
  },
  async mvn(cwd) {
    cpSync(join(EXAMPLES, 'amqp/spring'), cwd, { recursive: true });
    await exec('mvn', ['--batch-mode', '--quiet', 'enforcer:enforce', 'dependency:copy-dependencies'], { cwd });
    return withCommands(
      'java',
      '-XX:TieredStopAtLevel=1',
      '-cp',
      join(cwd, 'target/dependency/*'),
      join(cwd, 'Main.java'),
    );
  },
};

let folder: string;
let foreign: Foreign;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'muster-client-'));
  foreign = await Foreign.deployed();
});
afterEach(async () => {
  await foreign.close();
  rmSync(folder, { recursive: true, force: true });
});

for (const [tool, build] of Object.entries(CLIENTS)) {
  const isInstalled = spawnSync('sh', ['-c', `command -v ${tool}`]).status === 0;
  const itWithTool = itUnless(!isInstalled && `${tool} is not installed`);

  itWithTool(`the client for ${tool} publishes and serves tasks`, async () => {
    const { serve, publish, failing } = await build(folder);
    const { client } = foreign;
    const published = await foreign.run(publish);
    expect(published).toMatchObject({ code: 0 });
    await eventually(() => client.task(published.out), Boolean);
    await foreign.startAgent(serve, 'example', 'shout', 'ready');
    expect(await client.outcome(published.out)).toMatchObject({ attempt: 1, output: { text: 'HELLO' } });

    const failed = await client.submit('shout', failing, {
      retry: { max_attempts: 2, base_ms: 1 },
      assignedTo: 'example',
    });
    expect(await client.outcome(failed)).toMatchObject({ reason: 'attempts_exhausted', attempt: 2 });

    // As after the loss of Redis.
    await client.instance.ports.agents.leave('example', 'bus:example', 'stopped');
    expect(await client.result(await client.submit('shout', { text: 'again' }))).toMatchObject({ text: 'AGAIN' });

    await foreign.close();
    foreign = await Foreign.deployed();
    await foreign.unbindEntrances();
    expect(await foreign.run(publish)).toMatchObject({ code: 1, err: expect.stringContaining('RabbitMQ returned') });
  });
}
