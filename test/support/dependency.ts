// An external dependency for agents: an HTTP server that is up or down, can hold one request, and records each caller
// and time.
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { eventually } from './eventually.js';
import type { World } from './world.js';

export interface Hit {
  readonly agent: string;
  readonly at: number;
}

export class Dependency {
  readonly hits: Hit[] = [];
  mood: 'up' | 'down' = 'up';
  #onHeld: ((agent: string) => void) | undefined;
  readonly #held = new Set<ServerResponse>();
  readonly #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  static async open(): Promise<Dependency> {
    const server = createServer((request, response) => dependency.#answer(request.url!.slice(1), response));
    const dependency = new Dependency(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return dependency;
  }

  /** Holds the next request until release(). Resolves to its caller. */
  hold(): Promise<string> {
    return new Promise((resolve) => {
      this.#onHeld = resolve;
    });
  }

  /** Responds to the held request. */
  release(): void {
    for (const response of this.#held) this.#reply(response);
  }

  #reply(response: ServerResponse): void {
    response.writeHead(this.mood === 'up' ? 200 : 503, { connection: 'close' }).end();
  }

  #answer(agent: string, response: ServerResponse): void {
    this.hits.push({ agent, at: Date.now() });
    response.on('close', () => this.#held.delete(response));
    if (this.#onHeld !== undefined) {
      this.#held.add(response);
      this.#onHeld(agent);
      this.#onHeld = undefined;
    } else this.#reply(response);
  }

  async close(): Promise<void> {
    for (const response of this.#held) response.destroy();
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

const PATIENCE_MS = 60_000;

/**
 * Resolves to the start time of a probe of this open breaker, once all calls that started before every agent knew of
 * the opening have ended. From then on, each call is a probe.
 */
export async function quietSince(w: World, breaker: string): Promise<number> {
  await w.until('breaker.half_opened', { breaker }, PATIENCE_MS);
  const begun = w.seen('task.started');
  const isOver = ({ task, attempt }: { readonly task: string; readonly attempt: number }): boolean =>
    w.events.some(
      (record) =>
        'attempt' in record &&
        'task' in record &&
        record.task === task &&
        (record.attempt > attempt || (record.attempt === attempt && record.event !== 'task.started')),
    );
  await eventually(
    () => begun.filter((attempt) => !isOver(attempt)),
    (left) => left.length === 0,
    { withinMs: PATIENCE_MS },
  );
  const now = Date.now();
  const next = await w.until(
    'breaker.half_opened',
    (record) => record.breaker === breaker && Date.parse(record.at) > now,
    PATIENCE_MS,
  );
  return Date.parse(next.at);
}
