/** An agent that uses only fetch, as any HTTP client could. */
import { type Answered, ask } from './http.js';

export interface Held {
  readonly id: string;
  readonly token: number;
  readonly capability: string;
  readonly attempt: number;
  readonly priority: string;
  readonly parameters: Record<string, unknown>;
}

export class HttpAgent {
  /** One or more APIs. If one does not respond, the next is tried. */
  urls: readonly string[];
  readonly id: string;
  readonly holding = new Set<string>();
  #at = 0;
  #stopped: AbortController | undefined;
  #loop: Promise<void> | undefined;

  constructor(urls: string | readonly string[], id: string) {
    this.urls = [urls].flat();
    this.id = id;
  }

  register(capabilities: readonly string[], more: object = {}): Promise<Answered> {
    const card = { agent_id: this.id, agent_name: this.id, capabilities: capabilities.map((name) => ({ name })) };
    return this.post('/register', { ...card, ...more });
  }

  post(path: string, body: unknown = {}): Promise<Answered> {
    return ask(this.urls[this.#at]!, `POST ${path}`, { body });
  }

  beat(): Promise<Answered> {
    return this.post(`/agents/${this.id}/heartbeat`, { holding: [...this.holding] });
  }

  async claim(request: object = {}): Promise<readonly Held[]> {
    const answered = await this.post(`/agents/${this.id}/claim`, {
      holding: [...this.holding],
      wait_seconds: 50,
      ...request,
    });
    if (answered.status !== 200) throw new Error(`claim: ${answered.status} ${answered.text}`);
    const { tasks } = answered.body as { tasks: readonly Held[] };
    for (const { id } of tasks) this.holding.add(id);
    return tasks;
  }

  async one(request: object = {}): Promise<Held> {
    const [task] = await this.claim({ wait_seconds: 30, ...request });
    if (task === undefined) throw new Error('Nothing came.');
    return task;
  }

  async say(verb: string, { id, token }: Pick<Held, 'id' | 'token'>, more: object = {}): Promise<Answered> {
    const answered = await this.post(`/agents/${this.id}/tasks/${id}/${verb}`, { token, ...more });
    if (!['progress', 'extend', 'output'].includes(verb)) this.holding.delete(id);
    return answered;
  }

  /** Claims, runs and completes tasks until it is stopped. Failed requests are retried. */
  work(does: (task: Held) => unknown, request: object = {}): void {
    const stopped = new AbortController();
    this.#stopped = stopped;
    this.#loop = (async () => {
      while (!stopped.signal.aborted) {
        const tasks = await this.claim({ wait_seconds: 1, ...request }).catch(() => this.#next());
        for (const task of tasks) await this.#finish(task, await does(task));
      }
    })();
  }

  async stop(): Promise<void> {
    this.#stopped?.abort();
    await this.#loop;
  }

  async #finish(task: Held, output: unknown): Promise<void> {
    for (let tries = 0; tries < 100; tries++) {
      const status = await this.say('complete', task, { output }).then(
        (answered) => answered.status,
        () => 0,
      );
      // 409: the task now belongs to another agent, as the fencing token shows.
      if (status === 204 || status === 409) break;
      await this.#next();
    }
    this.holding.delete(task.id);
  }

  /** This API is down or unavailable, so try the next one. */
  async #next(): Promise<[]> {
    this.#at = (this.#at + 1) % this.urls.length;
    await new Promise((resolve) => setTimeout(resolve, 50));
    return [];
  }
}
