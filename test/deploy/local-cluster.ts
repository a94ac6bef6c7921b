// Runs the chart's setup, managers and pools as processes on the shared servers, with a real Prometheus.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { eventually } from '../support/eventually.js';
import { sharedAmqpUrl, sharedManagementUrl, sharedRedisUrl } from '../support/shared-servers.js';
import { render, type Values } from './chart.js';
import { type Container, containersOf, type Resource } from './kubernetes.js';
import { expand, type Lookup, lookupIn, podsOf, resolveEnvironment } from './pods.js';
import { ROOT, toolPath } from './tools.js';

interface Running {
  /** Rejects with the output unless the process succeeds. */
  succeeds(): Promise<void>;
  untilServes(url: string): Promise<unknown>;
  end(signal: NodeJS.Signals): Promise<unknown>;
}

const freePort = async (): Promise<number> => (await freePorts([undefined]))[0]!;
const withoutLogin = (url: string): string => url.replace(/\/\/[^@]*@/, '//');

function serverAt(url: string, user: string) {
  const { username, password } = new URL(url);
  return { url: withoutLogin(url), admin: { username: username || user, password: password || user } };
}

export class LocalCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'muster-cluster-'));
  resources: Resource[] = [];
  readonly #prefix: string;
  readonly #processes: Running[] = [];
  readonly #pods = new Map<string, { readonly port: number; readonly running: Running }[]>();
  #prometheusUrl = '';

  constructor(prefix: string) {
    this.#prefix = prefix;
    symlinkSync(join(ROOT, 'bin/muster.cjs'), join(this.folder, 'muster'));
  }

  get lookup(): Lookup {
    return lookupIn(this.resources, (_, key) => `password-${key}`);
  }

  async startPrometheus(): Promise<void> {
    const job = { job_name: 'muster', scrape_interval: '2s', file_sd_configs: [{ files: ['targets.json'] }] };
    writeFileSync(join(this.folder, 'prometheus.yml'), JSON.stringify({ scrape_configs: [job] }));
    const address = `127.0.0.1:${await freePort()}`;
    this.#prometheusUrl = `http://${address}`;
    const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=${address}`];
    await this.#start([toolPath('prometheus')!, ...flags]).untilServes(`${this.#prometheusUrl}/-/ready`);
  }

  /** Like `helm upgrade --install --wait`, but without the API. */
  async apply(values: Values): Promise<void> {
    this.resources = render({
      settings: { MUSTER_PREFIX: this.#prefix, MUSTER_INSECURE: 'allow', MUSTER_LOG_LEVEL: 'warn' },
      rabbitmq: { ...serverAt(sharedAmqpUrl(), 'guest'), managementUrl: withoutLogin(sharedManagementUrl()) },
      redis: serverAt(sharedRedisUrl(), 'default'),
      postgres: { enabled: false },
      blobs: { volume: { enabled: false } },
      passwords: { existingSecret: 'own' },
      monitoring: { prometheusUrl: this.#prometheusUrl },
      api: { replicas: 0 },
      ...values,
    });
    const setup = podsOf(this.resources).find(({ owner }) => owner.kind === 'Job')!;
    for (const container of containersOf(setup.spec)) await this.#run(container, 'setup').succeeds();
    const deployments = this.resources.filter(({ kind }) => kind === 'Deployment');
    for (const name of this.#pods.keys())
      if (!deployments.some(({ metadata }) => metadata.name === name)) {
        await this.scale(name, 0);
        this.#pods.delete(name);
      }
    for (const { metadata, spec } of deployments)
      await this.scale(metadata.name, spec.replicas ?? this.#pods.get(metadata.name)?.length ?? 1);
  }

  sizeOf(deployment: string): number {
    return this.#pods.get(deployment)?.length ?? 0;
  }

  async scale(deployment: string, size: number): Promise<void> {
    const pods = this.#pods.get(deployment) ?? [];
    this.#pods.set(deployment, pods);
    if (pods.length === size) return;
    await Promise.all(pods.splice(size).map(({ running }) => running.end('SIGTERM')));
    while (pods.length < size) {
      const port = await freePort();
      const [container] = podsOf(this.resources).find(({ name }) => name === deployment)!.spec.containers;
      const probes = { MUSTER_METRICS_HOST: '127.0.0.1', MUSTER_METRICS_PORT: String(port) };
      const running = this.#run(container!, `${deployment}-5d8f7c9b64-${port}`, probes);
      pods.push({ port, running });
      await running.untilServes(`http://127.0.0.1:${port}/readyz`);
    }
    const targets = [...this.#pods.values()].flat().map(({ port }) => `127.0.0.1:${port}`);
    writeFileSync(join(this.folder, 'next'), JSON.stringify([{ targets }]));
    renameSync(join(this.folder, 'next'), join(this.folder, 'targets.json'));
  }

  async close(): Promise<void> {
    await Promise.all(this.#processes.map((running) => running.end('SIGKILL')));
    rmSync(this.folder, { recursive: true });
  }

  #run(container: Container, pod: string, more: Record<string, string> = {}): Running {
    const env = { ...resolveEnvironment(container, this.lookup, pod), ...more };
    const words = [...(container.command ?? ['muster']), ...(container.args ?? [])];
    return this.#start(
      words.map((word) => expand(word, env).replace(/^\/tmp\//, `${this.folder}/`)),
      env,
    );
  }

  #start([program, ...args]: string[], env: Record<string, string> = {}): Running {
    const PATH = `${this.folder}${delimiter}${process.env.PATH}`;
    const child = spawn(program!, args, { cwd: this.folder, env: { ...env, PATH } });
    const output: string[] = [];
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => output.push(String(text)));
    const closed = once(child, 'close');
    const failure = () => new Error(`${program} exited with ${child.exitCode}:\n${output.join('')}`);
    const running: Running = {
      async succeeds() {
        await closed;
        if (child.exitCode !== 0) throw failure();
      },
      untilServes: (url) =>
        eventually(() => {
          if (child.exitCode !== null) throw failure();
          return fetch(url).then(
            ({ ok }) => ok,
            () => false,
          );
        }, Boolean),
      end(signal) {
        child.kill(signal);
        return closed;
      },
    };
    this.#processes.push(running);
    return running;
  }
}
