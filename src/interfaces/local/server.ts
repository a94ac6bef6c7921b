/**
 * Starts, restarts, pauses and kills one private server. It keeps its port and its data.
 * How to launch it, and when it is ready, is in rabbitmq.ts, redis.ts and postgres.ts.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Running } from './guard.js';
import { logProgress } from './log-progress.js';

const POLL_MS = 25;
const SHUTDOWN_MS = 8_000;

export interface ServerOptions {
  readonly title: string;
  readonly port: number;
  /** The startup timeout. It is generous because disks may be slow; a process that exits is detected immediately. */
  readonly readyMs: number;
  readonly log: (line: string) => void;
  launch(): Running;
  isReady(running: Running): Promise<boolean>;
}

export interface PrivateServer {
  readonly pid: number | undefined;
  start(): Promise<void>;
  /** Kills the server with SIGKILL, simulating a crash. */
  kill(): Promise<void>;
  /** Shuts the server down if it is running, and starts it again. */
  restart(): Promise<void>;
  /** Stops the process with SIGSTOP. Connections stay open but get no response, as in a network partition. */
  pause(): void;
  resume(): void;
  /** Resolves once the process has exited for any reason, or immediately if there is none. */
  ended(): Promise<void>;
}

export function createServer(options: ServerOptions): PrivateServer {
  let running: Running | undefined;

  async function start(): Promise<void> {
    const startedAt = performance.now();
    running = options.launch();
    await logProgress(`${options.title}: starting`, options.log, untilReady(options, running));
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    options.log(`${options.title}: ready on 127.0.0.1:${options.port} after ${seconds} s`);
  }

  async function shutDown(): Promise<void> {
    if (!running || running.hasExited) return;
    // A paused process handles SIGTERM only after it is resumed.
    running.signal('SIGCONT');
    running.signal('SIGTERM');
    await running.ended(SHUTDOWN_MS).catch(() => kill());
  }

  async function kill(): Promise<void> {
    running?.signal('SIGKILL');
    await running?.ended();
  }

  return {
    get pid() {
      return running && !running.hasExited ? running.pid : undefined;
    },
    start,
    kill,
    async restart() {
      await shutDown();
      await start();
    },
    pause: () => running?.signal('SIGSTOP'),
    resume: () => running?.signal('SIGCONT'),
    ended: async () => running?.exited,
  };
}

async function untilReady(options: ServerOptions, running: Running): Promise<void> {
  const deadline = performance.now() + options.readyMs;
  while (!(await options.isReady(running))) {
    const late = performance.now() >= deadline;
    if (running.hasExited || late) {
      const cause = running.hasExited ? 'ended while starting' : `was not ready within ${options.readyMs / 1000} s`;
      const last = readLog(running).trimEnd().split('\n').slice(-15).join('\n  ');
      throw new Error(
        `${options.title} ${cause}, so nothing can connect to it. Its last lines:\n  ${last}\nNext: less ${running.logFile}`,
      );
    }
    await delay(POLL_MS);
  }
}

/** What this process has written to its log, without the output of earlier ones. */
export function readLog({ logFile, logStart }: Running): string {
  const length = statSync(logFile).size - logStart;
  const bytes = Buffer.alloc(Math.max(0, length));
  const file = openSync(logFile, 'r');
  try {
    readSync(file, bytes, 0, bytes.length, logStart);
  } finally {
    closeSync(file);
  }
  return bytes.toString('utf8');
}

/** Whether a server failed to start because its port is in use: another program took it after the port was chosen. */
export function isPortTaken(error: unknown): boolean {
  return error instanceof Error && /eaddrinuse|address already in use/i.test(error.message);
}
