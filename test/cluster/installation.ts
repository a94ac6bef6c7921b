// The chart, installed in a namespace, and what its users do with it: Helm, a publisher, the HTTP API and the CLI.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Task } from '../../src/core/tasks/contract.js';
import { eventually } from '../support/eventually.js';
import type { Namespace, Pod, Session } from './namespace.js';

const ROOT = join(__dirname, '../..');
const CHART = join(ROOT, 'deploy/k8s/chart');
const MANAGER = ['deploy/muster-manager', '--container=manager'];
const POOL = 'app.kubernetes.io/name=muster-agents-worker';
const AGENT_FOLDER = '/app/agent';

/** Before the factor for slow clusters. */
const HELM_TIMEOUT_S = 600;
const WAIT_MS = 180_000;
const DRAIN_S = 30;

export interface Options {
  /** Files of Helm values, as for external servers. The test sets its own pools and publishers. */
  readonly valueFiles: readonly string[];
  /** Files with objects that the values name, such as Secrets. */
  readonly manifests: readonly string[];
  /** Multiplies every timeout, and the chart's probes. */
  readonly slow: number;
}

export class Installation {
  readonly namespace: Namespace;
  readonly slow: number;
  /** External servers may be shared, so it is as unique as the namespace. */
  readonly prefix: string;
  readonly #options: Options;
  #image = '';
  #apiKey = '';
  #apiUrl: Promise<string> | undefined;
  #publisher: Session | undefined;

  constructor(namespace: Namespace, options: Options) {
    this.namespace = namespace;
    this.slow = options.slow;
    this.prefix = namespace.name.replace('muster-', '');
    this.#options = options;
  }

  get isInstalled(): boolean {
    return this.#publisher !== undefined;
  }

  async install(release: string): Promise<void> {
    const { namespace } = this;
    for (const file of this.#options.manifests) await namespace.kubectl(['create', '--filename', file]);
    await namespace.kubectl(['create', 'configmap', 'agent', `--from-file=${join(__dirname, 'agent.mjs')}`]);
    const rendered = await this.#helmWith('template', [], ['--show-only=templates/test.yaml']);
    this.#image = /^ +image: "(.+)"$/m.exec(rendered)![1]!;
    await this.#helmWith('install', [this.#pool({ release })], this.#waiting);
    this.#apiKey = await this.muster('access', 'keys', 'create', '--role=admin', '--label=cluster-test');
    await this.#openPublisher();
  }

  async upgrade(release: string, previous: string): Promise<void> {
    const pool = this.#pool({ release, oldReleases: [{ release: previous, image: this.#image }] });
    await this.#helmWith('upgrade', [pool], this.#waiting);
  }

  async rollBack(): Promise<void> {
    await this.namespace.helm(['rollback', 'muster', ...this.#waiting]);
  }

  helmTest(): Promise<string> {
    return this.namespace.helm(['test', 'muster', '--logs', this.#timeout]);
  }

  get #waitMs(): number {
    return WAIT_MS * this.slow;
  }

  get #timeout(): string {
    return `--timeout=${HELM_TIMEOUT_S * this.slow}s`;
  }

  get #waiting(): string[] {
    return ['--wait', '--wait-for-jobs', this.#timeout];
  }

  #pool(releases: object): object {
    return {
      name: 'worker',
      image: this.#image,
      args: ['agent', 'run', `${AGENT_FOLDER}/agent.mjs`],
      capabilities: ['work'],
      drainSeconds: DRAIN_S * this.slow,
      volumes: [{ name: 'agent', configMap: { name: 'agent' } }],
      volumeMounts: [{ name: 'agent', mountPath: AGENT_FOLDER }],
      ...releases,
    };
  }

  #helmWith(command: string, pools: readonly object[], flags: readonly string[]): Promise<string> {
    const own = {
      probeTimeFactor: this.slow,
      settings: { MUSTER_PREFIX: this.prefix },
      publishers: [{ name: 'shop' }],
      pools: [{ name: 'greeter', sample: 'greeter', capabilities: ['greet'] }, ...pools],
    };
    const values = [...this.#options.valueFiles, '-'].map((file) => `--values=${file}`);
    return this.namespace.helm([command, 'muster', CHART, ...values, ...flags], JSON.stringify(own));
  }

  async #forwardApi(): Promise<string> {
    const forward = this.namespace.open(['port-forward', 'service/muster-api', '--address=127.0.0.1', ':8009']);
    return `http://${/127\.0\.0\.1:\d+/.exec(await forward.nextLine(this.#waitMs))![0]}`;
  }

  async #openPublisher(): Promise<void> {
    const template = '--output=go-template={{.data.MUSTER_SHOP_PASSWORD | base64decode}}';
    const password = await this.namespace.kubectl(['get', 'secret', 'muster-passwords', template]);
    const program = readFileSync(join(__dirname, 'publisher.cjs'), 'utf8');
    this.#publisher = this.namespace.open(['exec', '--stdin', ...MANAGER, '--', 'node', '--eval', program]);
    this.#publisher.write(JSON.stringify({ username: `${this.prefix}.shop`, password }));
  }

  /** Runs the CLI in the manager's pod. */
  muster(...args: string[]): Promise<string> {
    return this.namespace.kubectl(['exec', ...MANAGER, '--', 'muster', ...args]);
  }

  /** Resolves with the id once RabbitMQ has confirmed the task. agent.mjs defines the parameters. */
  publish(id: string, parameters: object): Promise<string> {
    this.#publisher!.write(JSON.stringify({ id, capability: 'work', parameters }));
    return this.#publisher!.nextLine(this.#waitMs);
  }

  /** undefined: the API does not know it. */
  get<T>(path: string): Promise<T | undefined> {
    return this.#request('GET', path);
  }

  async post(path: string): Promise<void> {
    await this.#request('POST', path);
  }

  async #request<T>(method: string, path: string): Promise<T | undefined> {
    const send = async (): Promise<Response> => {
      this.#apiUrl ??= this.#forwardApi();
      const headers = { authorization: `Bearer ${this.#apiKey}` };
      return fetch((await this.#apiUrl) + path, { method, headers, signal: AbortSignal.timeout(this.#waitMs) });
    };
    const response = await send().catch(() => {
      // kubectl ends a forwarding after any broken connection.
      this.#apiUrl = undefined;
      return send();
    });
    const body = await response.text();
    if (response.status === 404) return undefined;
    if (!response.ok) throw new Error(`${method} ${path} returned ${response.status}: ${body}`);
    return JSON.parse(body);
  }

  until<T>(read: () => Promise<T>, holds: (seen: T) => boolean): Promise<T> {
    return eventually(read, holds, { withinMs: this.#waitMs, everyMs: 500 * this.slow });
  }

  /** Waits until the task has this status. Rejects if it ends in another. */
  async task(id: string, status: Task['status']): Promise<Task> {
    const isDecided = (task: Task | undefined) => task?.status === status || task?.finished_at !== undefined;
    const task = (await this.until(() => this.get<Task>(`/api/v1/tasks/${id}`), isDecided))!;
    if (task.status !== status) throw new Error(`Expected a ${status} task: ${JSON.stringify(task)}`);
    return task;
  }

  /** The pods of the test's pool, other than those being deleted. */
  async workers(): Promise<Pod[]> {
    return (await this.namespace.pods(POOL)).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  }
}
