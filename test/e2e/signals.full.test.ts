// How a program with agents handles SIGTERM and Ctrl-C when it runs in its own process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';

const muster = path.resolve(__dirname, '../../dist/index.js');

/**
 * Runs a program in memory, and signals it when it prints 'ready'. After it prints its shutdown notice, it gets the
 * second signal and its stdin is closed. `repeats`: the second signal is sent until the program ends. `isUnread`: nothing
 * reads its output after the first signal.
 */
async function run(
  program: string,
  signals: readonly NodeJS.Signals[],
  settings: Record<string, string> = {},
  { repeats = false, isUnread = false } = {},
) {
  const source = `
    const { agent, capability, connect, serve } = require(${JSON.stringify(muster)});
    const wait = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
    const toldHow = () => new Promise((resolve) => process.stdin.resume().once('end', resolve));
    const work = capability('work').handle(async (ms) => {
      console.log('ready');
      await (ms === 0 ? toldHow() : wait(ms));
      console.log('done');
    });
    (async () => { ${program} })();`;
  const env = { PATH: process.env.PATH, MUSTER_LOG_LEVEL: 'silent', ...settings };
  const child = spawn(process.execPath, ['-e', source], { env, cwd: '/', stdio: 'pipe' });
  const [first, second] = signals;
  let repeating: NodeJS.Timeout | undefined;
  const said = { out: '', err: '' };
  child.stdout.on('data', (text) => {
    if (!said.out.includes('ready') && String(text).includes('ready')) {
      if (isUnread) for (const stream of [child.stdout, child.stderr]) stream.destroy();
      child.kill(first);
    }
    said.out += text;
  });
  child.stderr.on('data', (text) => {
    said.err += text;
    if (!String(text).includes('SIG')) return;
    child.stdin.end();
    if (second !== undefined) child.kill(second);
    if (repeats) repeating = setInterval(() => child.kill(second), 200);
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null];
  clearInterval(repeating);
  return {
    ended: code ?? signal,
    out: said.out.trim().split('\n'),
    err: said.err.split('\n').filter((line) => /SIG|^\w*Error\b/.test(line)),
  };
}

/**
 * A task with the given duration; 0: it runs until the shutdown notice. `own`: code that runs before the task starts.
 */
const busy = (ms: number, options = '{}', own = '') => `
  const client = await connect(${options});
  const running = await agent('ann', work).start(client);
  ${own}
  await client.submit('work', ${ms});`;

it('finishes running tasks, logs one line, and exits with the status of the signal', async () => {
  const [term, interrupt] = await Promise.all([run(busy(0), ['SIGTERM']), run(busy(0), ['SIGINT'])]);
  expect(term).toEqual({ ended: 143, out: ['ready', 'done'], err: [expect.stringMatching(/^SIGTERM: .* 1 task may/)] });
  expect(interrupt).toMatchObject({ ended: 130, out: ['ready', 'done'] });
});

it('prints no error for a call that the program still awaits, but does for its own errors', async () => {
  const waiting = (end: string) => `${busy(0)}
    try { await client.result(await client.submit('unoffered')); } finally { ${end} }`;
  const [quiet, broken] = await Promise.all([
    run(waiting("console.log('cleaned up')"), ['SIGINT']),
    run(waiting("throw new Error('own')"), ['SIGINT']),
  ]);
  expect(quiet).toEqual({ ended: 130, out: ['ready', 'done', 'cleaned up'], err: [expect.stringMatching(/^SIGINT/)] });
  expect(broken).toMatchObject({ ended: 1, err: [expect.anything(), 'Error: own'] });
});

it('exits immediately on a second signal, and promptly when the drain time is up', async () => {
  const [impatient, late] = await Promise.all([
    run(busy(60_000), ['SIGTERM', 'SIGTERM'], { MUSTER_DRAIN_MS: '100000' }, { repeats: true }),
    run(busy(60_000), ['SIGTERM'], { MUSTER_DRAIN_MS: '50' }),
  ]);
  for (const { ended, out } of [impatient, late]) expect([ended, out]).toEqual([143, ['ready']]);
});

it('finishes running tasks if a wrapper forwards a copy of the signal', async () => {
  expect(await run(busy(500), ['SIGTERM', 'SIGTERM'])).toMatchObject({ ended: 143, out: ['ready', 'done'] });
});

it('finishes running tasks if the reader of its output has exited', async () => {
  const own = `running.ended.then(() => process.stdout.write('unread', () => setImmediate(process.exit, 7)));`;
  expect((await run(busy(500, '{}', own), ['SIGINT'], {}, { isUnread: true })).ended).toBe(7);
});

it('has one listener for all agents and managers, and none after they have stopped', async () => {
  const counts = `[process.listenerCount('SIGTERM'), process.listenerCount('SIGINT')].join()`;
  const { out } = await run(
    `const client = await connect(), manager = await serve();
     const agents = await Promise.all(['ann', 'bob'].map((id) => agent(id, work).start(client)));
     console.log(${counts});
     for (const each of [...agents, manager]) await each.stop();
     console.log(${counts});
     await client.close();`,
    [],
  );
  expect(out).toEqual(['1,1', '0,0']);
});

it('does not interfere with a program that has no agent or handles signals itself', async () => {
  const own = `
    let signals = 0;
    process.on('SIGTERM', async () => {
      if (++signals > 1) return;
      await running.stop();
      while (signals < 2) await wait(10);
      await wait(700);
      await client.submit('summary');
      console.log('own', signals);
      process.exit(7);
    });`;
  const ended = await Promise.all([
    run(`await connect(); console.log('ready'); await wait(60_000);`, ['SIGTERM']),
    run(busy(60_000, '{ signals: false }'), ['SIGTERM']),
    run(busy(60_000), ['SIGTERM'], { MUSTER_SIGNALS: 'off' }),
    run(busy(300, '{}', own), ['SIGTERM', 'SIGTERM']),
  ]);
  expect(ended.map((one) => one.ended)).toEqual(['SIGTERM', 'SIGTERM', 'SIGTERM', 7]);
  expect(ended[3]!.out).toEqual(['ready', 'done', 'own 2']);
});

it('installs no listener in a Jest test, which does not own its process', async () => {
  const { agent, capability } = await import('../../src/index.js');
  const running = await agent(
    'ann',
    capability('work').handle(() => 1),
  ).start({ memory: true });
  expect(process.listenerCount('SIGTERM')).toBe(0);
  await running.stop();
});
