// An agent, manager or client in a separate process, for tests that kill it. It sends its parent every event, and
// 'ready' once it accepts work. It exits with its parent.
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from '../../src/app/client/client.js';
import { configOf, openPorts } from '../../src/app/client/connect.js';
import { Instance, type Ports } from '../../src/app/instance.js';
import type { Emitter } from '../../src/core/emitter.js';
import type { LockMode } from '../../src/core/policies/locks/contract.js';
import type { RunSpec } from '../../src/core/tasks/contract.js';
import type { AgentOptions } from '../../src/core/worker/agent-options.js';
import type { Context } from '../../src/core/worker/attempt/context.js';
import { capability } from '../../src/core/worker/capability.js';
import type { Flow } from '../../src/core/workflows/flow/flow.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { remember } from '../chaos/history.js';
import { use } from '../chaos/register.js';
import { arm, type CrashPoint, mayStrike } from './crash-point.js';

/**
 * The behaviour of a spawned agent's task: it runs for `ms` or until aborted, and returns `say`, its agent and its pid.
 */
export interface TaskStep {
  readonly ms?: number;
  /** Blocks the event loop, so that the result is settled before the process receives anything else. */
  readonly blocking?: boolean;
  /** Kills the process immediately, as a bug in native code would. */
  readonly exits?: boolean;
  readonly untilStopped?: boolean;
  /** Logs this message first. */
  readonly logs?: string;
  /**
   * Requests http://127.0.0.1:<port>/<agent>, and fails unless the status is 200. `breaker` names a breaker for the
   * call.
   */
  readonly asks?: { readonly port: number; readonly breaker?: string };
  /**
   * Acquires this lock, and writes twice to http://127.0.0.1:<port>/<token>, `ms` apart, ignoring its abort signal.
   * Without a port, it holds the lock until it is aborted.
   */
  readonly holds?: { readonly lock: string; readonly port?: number };
  /** Writes to a register of a chaos run under this lock. Without a mode, the task has the lock already. */
  readonly uses?: { readonly lock: string; readonly mode?: LockMode; readonly port: number };
  /** Starts two steps that sleep for this long, and awaits them sequentially. */
  readonly naps?: number;
  /** Reserves this many USD, runs for `ms`, and settles them. */
  readonly pays?: number;
  readonly say?: unknown;
  /** The first attempt fails. */
  readonly failFirst?: boolean;
  /** Every attempt fails. */
  readonly fail?: boolean;
  /** Attempts before this one fail. If fewer attempts are allowed, the task dies and completes after a redrive. */
  readonly failBefore?: number;
  /** The first attempt takes this long instead. */
  readonly firstMs?: number;
}

export interface Member {
  /** A client submits what its parent sends it, each under the idempotency key that comes with it. */
  readonly role: 'agent' | 'manager' | 'client' | 'api';
  readonly id: string;
  readonly can?: readonly string[];
  readonly options?: AgentOptions;
  readonly crash?: CrashPoint;
  readonly settings: Record<string, string | number>;
}

/** Asks its A2A caller. With the input 'hang', the first attempt runs until its process is killed. */
const interview = capability('interview', { expose: ['a2a'] }).handle(async (input, context) => {
  if (input === 'hang' && context.attempt === 1) {
    await context.emit('lost');
    await once(context.signal, 'abort');
  }
  await context.emit('Hello');
  return `${input} ${await context.askCaller('name', 'Who are you?')}`;
});

async function work(input: unknown, context: Context): Promise<unknown> {
  const { id: task, attempt, token } = context;
  const line = { what: 'handler', task, attempt, token, pid: process.pid } as const;
  remember({ ...line, step: 'begin', at: Date.now() });
  try {
    return await perform(input, context);
  } finally {
    remember({ ...line, step: 'end', at: Date.now() });
  }
}

async function perform(input: unknown, context: Context): Promise<unknown> {
  const step = (input ?? {}) as TaskStep;
  if (step.logs !== undefined) context.log.info(step.logs);
  const {
    blocking = false,
    exits = false,
    untilStopped = false,
    say = null,
    asks,
    holds,
    uses,
    failFirst = false,
    fail = false,
    failBefore = 0,
    firstMs,
    naps,
  } = step;
  const ms = context.attempt === 1 && firstMs !== undefined ? firstMs : (step.ms ?? 0);
  if (fail) throw new Error('Every attempt fails.');
  if (context.attempt < failBefore) throw new Error(`Attempts before ${failBefore} fail.`);
  if (failFirst && context.attempt === 1) throw new Error('The first attempt fails.');
  if (holds !== undefined) {
    return context.lock(holds.lock, async ({ token, signal }) => {
      if (holds.port === undefined) return once(signal, 'abort');
      const write = async (): Promise<number> => (await fetch(`http://127.0.0.1:${holds.port}/${token}`)).status;
      const first = await write();
      await delay(ms);
      return [first, await write()];
    });
  }
  if (step.pays !== undefined) {
    const reservation = await context.reserve({ usd: step.pays });
    await context.progress(0.5, 'reserved');
    await (untilStopped && context.attempt === 1 ? once(context.signal, 'abort') : delay(ms));
    return reservation.settle();
  }
  if (uses !== undefined) return useRegister(uses, context, ms);
  if (naps !== undefined) {
    const both = [context.sleep('first', naps), context.sleep('second', naps)];
    for (const nap of both) await nap;
  }
  if (untilStopped) {
    await new Promise<void>((resolve) => context.signal.addEventListener('abort', () => resolve()));
    const { code } = context.signal.reason as { code?: string };
    process.send?.({
      event: 'task.progressed',
      task: context.id,
      capability: '',
      fraction: 1,
      note: code ?? 'aborted',
    });
    throw context.signal.reason;
  }
  if (asks !== undefined) {
    const ask = async (): Promise<void> => {
      const { status } = await fetch(`http://127.0.0.1:${asks.port}/${context.agent}`, { signal: context.signal });
      if (status !== 200) throw Object.assign(new Error(`it answered ${status}`), { code: `HTTP_${status}` });
    };
    await (asks.breaker === undefined ? ask() : context.breaker(asks.breaker, ask));
  }
  if (exits) process.exit(1);
  if (blocking) for (const end = performance.now() + ms; performance.now() < end;);
  else if (ms > 0) await delay(ms);
  return { say, agent: context.agent, attempt: context.attempt, pid: process.pid };
}

/** A workflow that writes to a file when a piece of its code begins, and when the result has arrived. */
async function travel({ file, steps }: { readonly file: string; readonly steps: number }, flow: Flow): Promise<number> {
  const say = (what: string, name: string): void => appendFileSync(file, `${what} ${flow.id} ${name}\n`);
  let sum = 0;
  for (let n = 1; n <= steps; n++) {
    const name = `city ${n}`;
    sum += await flow.step(name, async () => {
      say('begins', name);
      await delay(20);
      return n;
    });
    say('ended', name);
    if (n % 5 === 0) await flow.sleep(`rest ${n}`, 1050);
    else await flow.task(`hotel ${n}`, 'work', { ms: 30 });
  }
  return sum;
}

/** A workflow with an approval between two steps, of which the first may meet a transient error. */
async function release({ failsOnce }: { readonly failsOnce: boolean }, flow: Flow): Promise<string> {
  await flow.step('build', async () => {
    await delay(20);
    if (failsOnce && flow.context.attempt === 1) throw new Error('connection reset');
  });
  await flow.approval('release');
  return flow.step('deploy', () => 'released');
}

const WORKFLOWS: Readonly<Record<string, unknown>> = { journey: travel, release };

let asked = 0;

async function useRegister({ lock, mode, port }: NonNullable<TaskStep['uses']>, context: Context, ms: number) {
  const work = ({ token, signal }: { readonly token: number; readonly signal: AbortSignal }): Promise<boolean> =>
    use(port, { lock, mode: mode ?? 'exclusive', token, task: context.id }, () => delay(ms), signal);
  if (mode === undefined) return work(context);
  asked += 1;
  const line = { what: 'lock', lock, task: context.id, pid: process.pid, number: asked } as const;
  remember({ ...line, step: 'asks', at: Date.now() });
  try {
    return await context.lock(lock, work, { mode });
  } finally {
    remember({ ...line, step: 'over', at: Date.now() });
  }
}

/** Shuts down as under an orchestrator: SIGTERM, then a drain period. */
function endsInOrder(member: { stop(): Promise<void> }): void {
  process.once('SIGTERM', () => void member.stop().then(() => process.exit(0)));
}

async function submit(client: Client, spec: RunSpec): Promise<void> {
  try {
    process.send?.({ accepted: await client.run(spec) });
  } catch (error) {
    process.send?.({ refused: (error as { code?: string }).code });
  }
}

async function main(): Promise<void> {
  const member = JSON.parse(process.argv[2]!) as Member;
  process.on('disconnect', () => process.exit(0));
  const tell = (emitter: Emitter): void =>
    void emitter.on((record) => {
      remember({ what: 'event', record });
      process.send?.(record);
    });
  const wrap = member.crash === undefined ? (ports: Ports) => ports : arm(member.crash);
  const config = configOf({ settings: member.settings });
  const opened = wrap(await openPorts(config, member.id), config.MUSTER_PREFIX);
  const observe = (emitter: Emitter): void => {
    opened.observe(emitter);
    tell(emitter);
  };
  const ports: Ports = { ...opened, observe };
  // Each role loads only its own code, because loading is most of the CPU time of this process.
  if (member.role === 'manager') {
    const { startManager } = await import('../../src/app/manager/manager.js');
    endsInOrder(await startManager(ports, config, 0, () => ports.close()));
  } else {
    const instance = await Instance.open(ports, config, member.id);
    const client = new Client(instance, async () => undefined);
    if (member.role === 'api') {
      const { serving } = await import('./http.js');
      const api = (await serving(client)).api;
      process.send?.({ url: api.url });
      endsInOrder(api);
    } else if (member.role === 'client') {
      process.on('message', (spec) => void submit(client, spec as RunSpec));
    } else {
      const { agent } = await import('../../src/app/agent/define.js');
      const offers = (member.can ?? []).map((name) =>
        name === 'interview'
          ? interview
          : name in WORKFLOWS
            ? workflow(name, WORKFLOWS[name] as never)
            : capability(name, name === 'exposed' ? { expose: ['a2a', 'mcp'] } : {}).handle(work as never),
      );
      endsInOrder(await agent(member.id, offers, member.options).start(client));
    }
  }
  process.send?.('ready', mayStrike);
}

main().catch((error: Error) => {
  // The parent retries, or fails with this cause.
  process.send?.({ failure: error.stack }, () => process.exit(1));
});
