// Graceful shutdown on SIGTERM or Ctrl-C: agents finish or hand back their tasks, then managers and clients close, then
// the process exits. There is one signal listener, installed only while an agent, manager or subscription is running.
import { isMainThread } from 'node:worker_threads';
import { propertyOf } from '../../base/errors/record.js';
import type { Config } from '../../base/process/config.js';
import { type EndSignal, exitCodeOf, onSignals, SAME_SIGNAL_MS } from '../../base/process/signals.js';
import { statusLine } from '../../base/telemetry/status-line.js';
import type { Cancel } from '../../base/time/clock.js';
import { formatDuration } from '../../base/time/duration.js';

export interface ShutdownHook {
  /** listeners: those of a client, such as its subscriptions. */
  readonly kind: 'agent' | 'listeners' | 'manager' | 'client';
  readonly config: Pick<Config, 'MUSTER_SIGNALS' | 'MUSTER_DRAIN_MS'>;
  /** Stops the component gracefully. May be called twice. */
  readonly stop: () => Promise<unknown>;
  /** The number of running tasks. */
  readonly busy?: () => number;
  /** The number of running handlers of requests and events. */
  readonly handlers?: () => number;
}

/** Time for what the program does after its agents have ended, such as writing a summary. */
const EXIT_DELAY_MS = 500;
/** How long clients and managers stay open after the agents have ended, if the program has its own signal listener. */
const CUSTOM_SHUTDOWN_MS = 30_000;

const hooks = new Set<ShutdownHook>();
let stopListening: Cancel | undefined;

/** Registers something to stop on a signal. Call the returned function once it has stopped. */
export function endOnSignal(hook: ShutdownHook): Cancel {
  if (hook.config.MUSTER_SIGNALS === 'off' || isInTest()) return () => undefined;
  hooks.add(hook);
  // A program with only clients exits immediately, like any Node program.
  if (hook.kind !== 'client' && isMainThread) stopListening ??= onSignals(rule);
  return () => {
    hooks.delete(hook);
    if (!isShuttingDown && ![...hooks].some(({ kind }) => kind !== 'client')) unlisten();
  };
}

let isShuttingDown = false;

/** In Jest and Vitest the process belongs to the test runner: a listener would keep Ctrl-C from ending it. */
const isInTest = (): boolean => Object.hasOwn(globalThis, Symbol.for('$$jest-matchers-object'));

const rule = {
  names: ['SIGINT', 'SIGTERM'] as const,
  first: (name: EndSignal) => void end(name),
  again: (name: EndSignal) => {
    if (isOnlyListener(name)) process.exit(exitCodeOf(name));
  },
};

/** If the program has its own listener, it decides when to exit and what a second signal does. */
const isOnlyListener = (name: EndSignal): boolean => process.listenerCount(name) === 1;

async function end(name: EndSignal): Promise<void> {
  const endsProcess = isOnlyListener(name);
  // Such a program closes its clients itself. A library that only observes signals ends it if no other listener is left.
  if (!endsProcess && ![...hooks].some(({ kind }) => kind === 'agent' || kind === 'manager')) return unlisten();
  isShuttingDown = true;
  if (endsProcess) process.on('uncaughtExceptionMonitor', ignoreClosed);
  else setTimeout(unlisten, SAME_SIGNAL_MS).unref();
  process.stderr.write(statusLine(shutdownMessage(name, endsProcess)));
  // Agents first, since their handlers may still submit through clients while they finish.
  await Promise.all([stopAll('agent'), endsProcess && stopAll('listeners')]);
  if (!endsProcess) await new Promise((resolve) => setTimeout(resolve, CUSTOM_SHUTDOWN_MS).unref());
  for (const kind of ['manager', 'client'] as const) await stopAll(kind);
  isShuttingDown = false;
  if (!endsProcess) return;
  process.exitCode ??= exitCodeOf(name);
  setTimeout(() => process.exit(), EXIT_DELAY_MS).unref();
}

/**
 * The shutdown rejects the calls that the program still awaits, which is no crash. Node calls a monitor before it looks
 * for a handler, so every other error still ends the process as usual.
 */
function ignoreClosed(error: unknown): void {
  if (propertyOf(error, 'code') === 'CLOSED') process.once('uncaughtException', () => undefined);
}

const stopAll = (kind: ShutdownHook['kind']): Promise<unknown> =>
  Promise.allSettled([...hooks].filter((hook) => hook.kind === kind).map(({ stop }) => stop()));

function unlisten(): void {
  stopListening?.();
  stopListening = undefined;
}

const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`;

function shutdownMessage(name: EndSignal, endsProcess: boolean): string {
  const busy = [...hooks].reduce((sum, hook) => sum + (hook.busy?.() ?? 0), 0);
  const drainMs = Math.max(...[...hooks].map(({ config }) => config.MUSTER_DRAIN_MS));
  const handlers = [...hooks].reduce((sum, hook) => sum + (hook.handlers?.() ?? 0), 0);
  if (busy + handlers === 0) return `${name}: stopping; no task is running.`;
  const running = [...(busy > 0 ? [count(busy, 'task')] : []), ...(handlers > 0 ? [count(handlers, 'handler')] : [])];
  const next = endsProcess ? ' A second signal ends this process immediately.' : '';
  return `${name}: no new tasks; ${running.join(' and ')} may finish within ${formatDuration(drainMs)}, then others take over.${next}`;
}
