// Agents in processes of their own.
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import type { Settings } from '../../support/world.js';
import type { Setup } from '../ways/desk.js';
import type { WayName } from '../ways/index.js';
import type { AgentProcess } from './installation.js';

const ROOT = join(__dirname, '../../..');
const { findPython } = require('../../../scripts/install/python-tools.cjs') as { findPython(): Promise<string> };

export interface NodeAgent {
  readonly way: WayName;
  readonly setup: Setup;
  readonly settings: Settings;
}

export async function startNodeAgent(agent: NodeAgent): Promise<AgentProcess> {
  const child = fork(join(__dirname, 'agent-process.ts'), [JSON.stringify(agent)], {
    execArgv: ['-r', join(ROOT, 'test/support/register.cjs')],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  await once(child, 'spawn');
  const started = new Promise((resolve) => child.once('message', resolve).once('close', resolve));
  return { ...watch(child.pid!, child.stderr!), started };
}

/** By module. See ../ways/python/launcher.py. */
const launchers = new Map<string, Promise<{ child: ChildProcess; port: number }>>();

async function startLauncher(module: string) {
  const child = spawn(await findPython(), [join(__dirname, '../ways/python/launcher.py'), module], {
    env: { PATH: process.env.PATH, PYTHONPATH: join(ROOT, 'clients/python/src') },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  return { child, port: await readNumber(child.stdout) };
}

export async function startPythonAgent(module: string, setup: Setup): Promise<AgentProcess> {
  if (!launchers.has(module)) launchers.set(module, startLauncher(module));
  const socket = connect((await launchers.get(module)!).port, '127.0.0.1');
  const agent = watch(await readNumber(socket), socket);
  socket.write(`${JSON.stringify(setup)}\n`);
  return agent;
}

export async function stopLaunchers(): Promise<void> {
  for (const launcher of launchers.values()) (await launcher).child.stdin!.end();
  launchers.clear();
}

const readNumber = (stream: Readable): Promise<number> =>
  new Promise((resolve, reject) => {
    stream.once('data', (data) => resolve(Number(String(data))));
    stream.once('close', () => reject(new Error('A Python process ended while it started. See its output above.')));
  });

/** The process has ended when its output closes. */
function watch(pid: number, output: Readable): AgentProcess {
  const printed: unknown[] = [];
  for (const event of ['data', 'error']) output.on(event, (data) => printed.push(data));
  const ended = new Promise((resolve) => output.once('close', resolve));
  const end = (signal: NodeJS.Signals) => () => {
    try {
      if (!output.closed) process.kill(pid, signal);
    } catch (error) {
      if (Object(error).code !== 'ESRCH') throw error;
    }
    return ended;
  };
  return {
    stop: end('SIGTERM'),
    kill: end('SIGKILL'),
    assertRunning() {
      if (output.closed) throw new Error(`The agent ended unexpectedly:\n${printed.join('')}`);
    },
  };
}
