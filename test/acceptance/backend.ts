// The service that every handler calls. Its record of calls shows what ran, independently of Muster's own records.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { eventually } from '../support/eventually.js';

export class Backend {
  readonly #calls: { readonly agent: string; readonly task: string }[] = [];
  readonly #holds = new Map<string, Promise<void>>();
  /** By task: how many more calls fail. */
  readonly #failures = new Map<string, number>();
  readonly #server = createServer(async (request, response) => {
    const [, agent, task] = request.url!.split('/') as [string, string, string];
    this.#calls.push({ agent, task });
    await this.#holds.get(task);
    const failures = this.#failures.get(task) ?? 0;
    this.#failures.set(task, failures - 1);
    // A reused connection could time out under a request, and fail an attempt.
    response.writeHead(failures > 0 ? 500 : 200, { connection: 'close' }).end();
  });

  /** Resolves to its URL. */
  async start(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  /** Keeps these tasks running until the returned function is called. */
  hold(tasks: readonly string[]): () => void {
    let release!: () => void;
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    for (const task of tasks) this.#holds.set(task, released);
    return release;
  }

  fail(tasks: readonly string[], times = Number.POSITIVE_INFINITY): void {
    for (const task of tasks) this.#failures.set(task, times);
  }

  repair(): void {
    this.#failures.clear();
  }

  /** The agent of each call of a task. */
  agentsOf(task: string): string[] {
    return this.#calls.filter((call) => call.task === task).map(({ agent }) => agent);
  }

  /** These tasks in the order of their calls, once for each call. */
  orderOf(tasks: readonly string[]): string[] {
    return this.#calls.map(({ task }) => task).filter((task) => tasks.includes(task));
  }

  async untilCalled(tasks: readonly string[]): Promise<void> {
    await eventually(
      () => tasks.filter((task) => this.agentsOf(task).length === 0),
      (missing) => missing.length === 0,
    );
  }
}
