// A first installation with the settings of the chart: processes start before their servers, logins and queues exist.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { variableOf } from '../../src/interfaces/cli/commands/access/secrets-file.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { killPythons, spawnPython } from '../python/support.js';
import { eventually } from '../support/eventually.js';
import { Logins, USERS } from '../support/logins.js';
import { aFolder, type Program, printed, root, run } from '../support/muster-program.js';
import { postgresSettings } from '../support/postgres.js';
import { sharedManagementUrl } from '../support/shared-servers.js';
import { TcpProxy } from '../support/tcp-proxy.js';
import { type World, world } from '../support/world.js';

type Env = Record<string, string>;
interface Pod extends Program {
  readonly port: number;
}

const CHART = { MUSTER_STARTUP: 'wait', MUSTER_LOG_FORMAT: 'json', MUSTER_LOG_LEVEL: 'info' };
const MUSTER = join(root, 'bin/muster.cjs');
const SDK = `const { agent, capability, connect } = require(${JSON.stringify(join(root, 'dist/index.js'))});
const echo = (id) => agent(id, capability('echo').handle((input) => input));`;
const TIMEOUT_MS = 180_000;

let w: World;
let logins: Logins;
let folder: string;
const proxies: TcpProxy[] = [];
const pods: Program[] = [];

beforeEach(async () => {
  // As an administrator: the tests start their own managers, and create the logins only after their processes.
  w = await world({ settings: await postgresSettings() });
  logins = new Logins(w.settings);
  folder = aFolder();
  writeFileSync(join(folder, 'agent.cjs'), `${SDK} module.exports = { default: echo('web-3') };`);
}, TIMEOUT_MS);

afterEach(async () => {
  for (const { process: child, ended } of pods.splice(0)) {
    child.kill('SIGTERM');
    await ended;
  }
  await killPythons();
  await Promise.all(proxies.splice(0).map((proxy) => proxy.stop()));
  await w.close();
}, TIMEOUT_MS);

async function pod(command: readonly string[], env: Env): Promise<Pod> {
  const [port] = await freePorts([undefined]);
  const program = run(folder, command, { ...env, ...CHART, MUSTER_METRICS_PORT: String(port) });
  pods.push(program);
  return { ...program, port: port! };
}

/** Puts each server behind a proxy, which refuses connections until `open()`. */
async function withoutServers(settings: Env): Promise<{ env: Env; open(): void }> {
  const env = { ...settings };
  const own: TcpProxy[] = [];
  for (const name of Object.keys(env).filter((one) => one.endsWith('_URL'))) {
    const proxy = await TcpProxy.start(env[name]!);
    proxy.refuse(true);
    env[name] = proxy.url;
    own.push(proxy);
  }
  proxies.push(...own);
  const open = (): void => {
    for (const proxy of own) proxy.refuse(false);
  };
  return { env, open };
}

const probes = ({ port }: Pod): Promise<number[]> =>
  Promise.all(['healthz', 'readyz'].map(async (path) => (await fetch(`http://127.0.0.1:${port}/${path}`)).status));

const untilReady = (one: Pod): Promise<unknown> =>
  eventually(
    () => probes(one).catch(() => []),
    (statuses) => statuses[1] === 200,
  );

/** Throws unless every line is JSON. */
const messagesIn = (log: string): string[] =>
  log
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line).msg);

async function stopAndReadLog({ process: child, ended, out, err }: Program): Promise<string[]> {
  child.kill('SIGTERM');
  await ended;
  return messagesIn(out() + err());
}

it(
  'processes wait for their servers, their logins and a manager, and log each cause once',
  async () => {
    const [apiPort] = await freePorts([undefined]);
    const ofManager = await withoutServers(logins.as('manager'));
    const ofApi = await withoutServers({ ...logins.as('manager'), MUSTER_API_PORT: String(apiPort) });
    const ofPool = await withoutServers(logins.as('pool.web'));
    const manager = await pod([MUSTER, 'manager'], ofManager.env);
    const api = await pod([MUSTER, 'api'], ofApi.env);
    const agents = [
      await pod(['-e', `${SDK} echo('web-1').start();`], ofPool.env),
      await pod(['-e', `${SDK} connect({ name: 'web-2' }).then((client) => echo('web-2').start(client));`], ofPool.env),
      await pod([MUSTER, 'agent', 'run', 'agent.cjs'], ofPool.env),
    ];
    const expectWaiting = async (waiting: readonly Pod[], cause: string): Promise<void> => {
      for (const one of waiting) {
        await printed(one, cause);
        expect(await probes(one)).toEqual([200, 503]);
      }
    };
    const all = [manager, api, ...agents];
    await expectWaiting(all, 'cannot be reached');

    ofApi.open();
    ofPool.open();
    await expectWaiting([api, ...agents], 'refused this login');

    await logins.apply({ users: USERS, agents: [{ id: 'web', pool: true, capabilities: ['echo'] }] });
    await expectWaiting(agents, 'Start a manager');

    ofManager.open();
    for (const one of all) await untilReady(one);
    expect(await w.client.result(await w.client.submit('echo', { n: 1 }))).toEqual({ n: 1 });

    for (const one of all.toReversed()) {
      expect(one.process.exitCode).toBeNull();
      const log = await stopAndReadLog(one);
      const causes = log.filter((message) => message.startsWith('Waiting to start'));
      expect(causes).toEqual([...new Set(causes)]);
      expect(log.join()).not.toContain('Ctrl-C');
    }
    for (const { err } of agents) expect(err().match(/"agent\.joined"/g)).toHaveLength(1);
    await logins.assertNoDenials(/AUTH/i);
  },
  TIMEOUT_MS,
);

it.each([
  ['a manager', [MUSTER, 'manager']],
  ['muster agent run', [MUSTER, 'agent', 'run', 'agent.cjs']],
  ['a sample agent', [join(root, 'dist/cli/reference-agent.js'), 'greeter']],
  ['a program with its own listener', ['-e', `${SDK} process.on('SIGTERM', () => {}); echo('own').start();`]],
])(
  '%s with a wrong login stops on SIGTERM',
  async (_, command) => {
    const waiting = await pod(command, logins.as('nobody'));
    await printed(waiting, 'refused this login');
    expect(await probes(waiting)).toEqual([200, 503]);
    expect(await stopAndReadLog(waiting)).toContainEqual(
      expect.stringMatching(/^Waiting to start.*refused this login/),
    );
  },
  TIMEOUT_MS,
);

it(
  'a process is not ready while one of its agents waits',
  async () => {
    const settings = JSON.stringify({ ...logins.as('nobody'), ...CHART });
    const program = `${SDK} echo('good').start().then(() => echo('bad').start({ settings: ${settings} }));`;
    const both = await pod(['-e', program], w.settings as Env);
    await printed(both, 'refused this login');
    expect(await probes(both)).toEqual([200, 503]);
  },
  TIMEOUT_MS,
);

it.each<[string, string[], Env]>([
  ['a manager without the settings', ['manager'], {}],
  ['a command in a pod', ['submit', 'echo'], CHART],
])(
  '%s fails on a wrong login, with text',
  async (_, words, env) => {
    const { ended, err } = run(folder, [MUSTER, ...words], { ...logins.as('nobody'), ...env });
    expect([await ended, err()]).toEqual([4, expect.stringMatching(/^error: .*refused this login/)]);
  },
  TIMEOUT_MS,
);

it(
  'the setup waits for the servers',
  async () => {
    writeFileSync(join(folder, 'roster.json'), JSON.stringify({ agents: [], users: [USERS[0]] }));
    const password = { [variableOf(`${w.prefix}.manager`)]: 'password-of-the-manager' };
    const { MUSTER_POSTGRES_URL: _, ...settings } = w.settings as Env;
    const { env, open } = await withoutServers({ ...settings, MUSTER_MANAGEMENT_URL: sharedManagementUrl() });
    const steps = [
      await pod([MUSTER, 'access', 'apply', '--agents', 'roster.json'], { ...env, ...password }),
      await pod([MUSTER, 'topology', 'apply'], env),
    ];
    for (const step of steps) await printed(step, 'Waiting to start');
    open();
    for (const { ended, out, err } of steps) {
      expect([await ended, err()]).toEqual([0, expect.any(String)]);
      expect(messagesIn(out()).join()).toContain(w.prefix);
    }
  },
  TIMEOUT_MS,
);

it(
  'a Python agent waits for the API, and for a valid key',
  async () => {
    const [port] = await freePorts([undefined]);
    const start = (MUSTER_API_KEY: string) =>
      spawnPython([join(root, 'deploy/python/agent.py')], {
        api: `http://127.0.0.1:${port}`,
        env: { ...CHART, AGENT_ID: 'py', MUSTER_API_KEY },
      });
    const [local, wrong] = [await start(''), await start('not-a-key')];
    for (const python of [local, wrong]) await python.printed('is unavailable');
    await pod([MUSTER, 'api'], { ...(w.settings as Env), MUSTER_API_PORT: String(port) });
    await local.printed("Agent 'py' is running");
    expect(await local.stop()).toBe(0);
    await eventually(
      () => wrong.output,
      (output) => /Waiting to start.*key/.test(output),
    );
    // Null: the signal ended it.
    expect(await wrong.stop()).toBeNull();
    expect(messagesIn(wrong.output)).toHaveLength(2);
    expect(messagesIn(local.output).filter((message) => message.startsWith('Waiting'))).toHaveLength(1);
  },
  TIMEOUT_MS,
);
