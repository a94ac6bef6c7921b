// Runs a site in a child process that can be restarted at the same address.
import { type ChildProcess, fork } from 'node:child_process';
import type { Socket } from 'node:net';
import { cleanEnvironment, ReferenceFailure } from 'muster/repositories';
import type { FromSite, ToSite } from './site-process.js';

const maxLogBytes = 8 * 1024;

export class SiteHost {
  /** `http://127.0.0.1:<port>/`; empty before the first start. */
  url: string;
  #child: ChildProcess | undefined;
  #log = '';

  constructor(url = '') {
    this.url = url;
  }

  /** Undefined if the process is not running. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** The tail of the log: starts, failed requests and process exits. */
  get log(): string {
    return this.#log;
  }

  /** Switches to serving `root`, starting the process if it is not running. */
  async serve(root: string): Promise<void> {
    this.#child ??= this.#launch();
    const child = this.#child;
    const message: ToSite = { root, port: this.url === '' ? 0 : Number(new URL(this.url).port) };
    let settle: () => void = () => undefined;
    try {
      this.url = await new Promise<string>((resolve, reject) => {
        const answered = ({ url }: FromSite): void => resolve(url);
        const failed = (): void => reject(notServed(this.#log));
        child.once('message', answered).once('exit', failed).once('error', failed);
        settle = () => child.off('message', answered).off('exit', failed).off('error', failed);
        child.send(message, (error) => error !== null && failed());
      });
    } finally {
      settle();
    }
  }

  /** Kills the process. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await ended;
  }

  #launch(): ChildProcess {
    const child = fork(require.resolve('./site-process.js'), [], {
      execArgv: process.execArgv,
      env: cleanEnvironment(),
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    const forget = (how: string): void => {
      if (this.#child !== child) return;
      this.#appendLog(`the process ${child.pid} ended: ${how}\n`);
      this.#child = undefined;
    };
    child.once('exit', (code, signal) => forget(signal ?? `exit code ${code}`));
    child.once('error', (error) => forget(error.message));
    child.stderr!.setEncoding('utf8').on('data', (text: string) => this.#appendLog(text));
    // A site must not keep its agent alive.
    child.unref();
    child.channel?.unref();
    (child.stderr as Socket).unref();
    return child;
  }

  #appendLog(text: string): void {
    this.#log = `${this.#log}${text}`.slice(-maxLogBytes);
  }
}

function notServed(log: string): ReferenceFailure {
  return new ReferenceFailure('UNHEALTHY', {
    why: `The site process exited during startup: ${log.trim().split('\n').at(-1)}.`,
    effect: 'The site is not served.',
    next: 'Try again.',
  });
}
