// Workflows and handlers in Python, which store their steps through the HTTP API. Their code is in python_agent.py.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { BeforeUpgrade } from './before-upgrade.js';
import type { Effect } from './offers.js';
import type { Scenario } from './scenario.js';

/** Resolves to a function that kills the agent. */
export async function spawnPythonAgent(
  version: 'release' | 'current',
  api: string,
  level: string,
  onEffect: (effect: Effect) => void,
): Promise<() => Promise<unknown>> {
  const { findPython } = require('../../../scripts/install/python-tools.cjs') as { findPython(): Promise<string> };
  const PYTHONPATH = join(__dirname, '../../../clients/python/src');
  const child = spawn(await findPython(), [join(__dirname, 'python_agent.py'), version], {
    env: {
      ...process.env,
      PYTHONPATH,
      MUSTER_API_URL: api,
      MUSTER_API_KEY: '',
      MUSTER_DEFAULTS: version === 'release' ? level : '',
    },
  });
  const exited = once(child, 'close');
  let stderr = '';
  child.stderr.on('data', (text) => {
    stderr += text;
  });
  await new Promise<void>((resolve, reject) => {
    createInterface(child.stdout).on('line', (line) => (line === 'ready' ? resolve() : onEffect(JSON.parse(line))));
    child.on('close', (code) => reject(new Error(`The Python agent exited with code ${code}:\n${stderr}`)));
  });
  return () => {
    child.kill('SIGKILL');
    return exited;
  };
}

async function start(s: BeforeUpgrade, name: string): Promise<void> {
  s.notes.id = (await s.client.submit('python_flow', s.job(name))).id;
}

const untilSuspended =
  (name: string): Scenario['arrange'] =>
  async (s) => {
    await start(s, name);
    await s.untilStatus('suspended');
  };

export const python: Scenario[] = [
  {
    name: 'a Python workflow with typed results and a caught exception',
    arrange: untilSuspended('values'),
    async check(s) {
      await s.isAsking('Ship it?');
      await s.client.approve(s.id, { data: { number: 4 } });
      await s.completes({ changed: {}, caught: ['visa was declined', 5], number: 4 }, []);
    },
  },
  {
    name: 'a Python workflow that was killed in a step under a lock',
    async arrange(s) {
      await start(s, 'killed');
      await s.untilEffect('deploy');
    },
    async check(s) {
      const key = s.recorded.effects.find((name) => name.startsWith('key '))!;
      await s.completes([['a done', 'b done'], 'deploy done'], [key, 'deploy']);
    },
  },
  {
    name: 'a Python workflow that waits for a timer, a task, a message and an event',
    arrange: untilSuspended('waits'),
    whileDown: (s) => s.client.workflows.post(s.id, 'said', 'Hello'),
    async check(s) {
      await s.client.workflows.send(s.id, 'paid', 25);
      await s.completes([null, 'child done', 'Hello', 25], ['child']);
    },
  },
  {
    name: 'a Python workflow that compensates after the upgrade',
    arrange: untilSuspended('undone'),
    async check(s) {
      await s.client.approve(s.id);
      await s.untilUndone(['book']);
      expect(s.effects).toEqual(['release 2001']);
    },
  },
  {
    name: 'a Python handler that waits for approval',
    async arrange(s) {
      await s.start('python_handler');
      await s.untilAsking();
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.client.approve(s.id);
      await s.completes([true, 'child done', true, 'last done'], ['last']);
    },
  },
  {
    name: 'a Python handler with recorded calls that waits for approval',
    since: '0.7.0',
    async arrange(s) {
      await s.start('python_caller');
      await s.untilAsking();
      await s.untilStatus('suspended');
      const children = (await s.client.tasks({ parent: s.id })).map(({ id }) => id);
      for (const id of children) await s.untilStatus('completed', id);
      s.notes.children = JSON.stringify(children.toSorted());
    },
    async check(s) {
      await s.client.approve(s.id);
      await s.completes([JSON.parse(s.notes.children!), 'asked done', 'debit done', 'twin done'], ['twin']);
    },
  },
];
