// An installation as the security guide sets it up: private servers, and a process with its own restricted login for
// each participant. Only the observer of the test is an administrator.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Client, Task } from 'muster';
import type { LockedWorld } from '../access/locked-world.js';
import { BUILT, json, type Started, start } from '../interfaces/cli/terminal.js';
import { PYTHON } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';

export interface Message {
  readonly exchange: 'task' | 'agent' | 'submit';
  readonly key: string;
  readonly body: { readonly id: string; readonly [field: string]: unknown };
  readonly headers?: Readonly<Record<string, string>>;
}

interface InstallationDeps {
  readonly locked: LockedWorld;
  readonly agents: Readonly<Record<string, { readonly capabilities: readonly string[]; readonly concurrency: number }>>;
  readonly backendUrl: string;
  readonly collectorUrl: string;
}

export class Installation {
  readonly observer: Client;
  readonly #deps: InstallationDeps;
  /** By login. */
  readonly #processes = new Map<string, Started>();

  constructor(deps: InstallationDeps) {
    this.#deps = deps;
    this.observer = deps.locked.w.client;
  }

  async start(): Promise<void> {
    const { locked, agents } = this.#deps;
    locked.writeRoster({ agents: Object.entries(agents).map(([id, { capabilities }]) => ({ id, capabilities })) });
    expect(await locked.apply()).toMatchObject({ code: 0 });
    await this.#spawn('manager', [...BUILT, 'manager'], { MUSTER_QUEUE_IDLE_MS: '2000' });
    await Promise.all(Object.keys(agents).map((id) => this.startAgent(id)));
  }

  async stop(): Promise<void> {
    for (const { child, ended } of [...this.#processes.values()].reverse()) {
      child.kill('SIGTERM');
      await ended;
    }
    await this.#deps.locked.stop();
  }

  startAgent(id: string): Promise<void> {
    const { agents, backendUrl } = this.#deps;
    return this.#spawn(`agent.${id}`, [join(__dirname, 'agent.mjs')], {
      ACCEPTANCE_AGENT: JSON.stringify({ id, ...agents[id], backend: backendUrl }),
    });
  }

  /** Sends SIGTERM, calls `whileDraining` once the agent takes no more tasks, and resolves to its exit code. */
  async stopAgent(id: string, whileDraining?: () => void): Promise<number | null> {
    const agent = this.#processes.get(`agent.${id}`)!;
    agent.child.kill('SIGTERM');
    await untilPrinted(agent, 'SIGTERM:').finally(whileDraining);
    return (await agent.ended).code;
  }

  /** Publishes from pika. Rejects unless RabbitMQ routes and confirms every message. */
  async publish(...messages: Message[]): Promise<void> {
    const args = [join(__dirname, 'publish.py'), JSON.stringify(messages)];
    const { stdout } = await promisify(execFile)(PYTHON, args, { env: this.#environmentOf('publisher') });
    expect(stdout.trim().split('\n')).toEqual(messages.map(() => 'confirmed'));
  }

  /** Runs a command as the operator, and resolves to its JSON output. */
  async operate(...words: string[]) {
    const printed = await json(words, this.#environmentOf('operator'));
    if (printed.code !== 0) throw new Error(`muster ${words.join(' ')} failed: ${JSON.stringify(printed)}`);
    return printed.document;
  }

  async untilInboxIsDeleted(id: string): Promise<void> {
    const { ports, config } = this.observer.instance;
    await eventually(
      () => ports.bus.inspect(`${config.MUSTER_PREFIX}.inbox.${id}`),
      (inbox) => inbox === undefined,
    );
  }

  async untilStored(ids: readonly string[]): Promise<void> {
    await this.#untilEach(ids, () => true);
  }

  /** Waits until these tasks have ended, and checks how. */
  async untilEnded(ids: readonly string[], status: Task['status'] = 'completed'): Promise<void> {
    const tasks = await this.#untilEach(ids, (task) => task.finished_at !== undefined);
    expect(tasks).toMatchObject(ids.map((id) => ({ id, status })));
  }

  #untilEach(ids: readonly string[], holds: (task: Task) => boolean): Promise<unknown> {
    return eventually(
      () => Promise.all(ids.map((id) => this.observer.task(id))),
      (tasks) => tasks.every((task) => task !== undefined && holds(task)),
    );
  }

  #environmentOf(login: string): Record<string, string> {
    const settings = Object.entries(this.#deps.locked.settings(login));
    return Object.fromEntries(settings.map(([name, value]) => [name, String(value)]));
  }

  #spawn(login: string, program: readonly string[], more = {}): Promise<void> {
    const environment = {
      ...this.#environmentOf(login),
      MUSTER_METRICS_PORT: '0',
      MUSTER_TRACES: 'otlp',
      OTEL_EXPORTER_OTLP_ENDPOINT: this.#deps.collectorUrl,
      OTEL_BSP_SCHEDULE_DELAY: '200',
      ...more,
    };
    const started = start([], environment, '', undefined, program);
    this.#processes.set(login, started);
    return untilPrinted(started, 'is running');
  }
}

async function untilPrinted({ child, out, err }: Started, words: string): Promise<void> {
  const output = await eventually(
    () => out() + err(),
    (text) => text.includes(words) || child.exitCode !== null,
  );
  expect(output).toContain(words);
}
