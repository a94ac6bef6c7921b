// `npm run soak -- --minutes M`: runs a manager, an API and an agent with small heaps under a mixed load, on private
// servers. It samples what each process and store holds, and reports what kept growing. Exits with 1 if
// anything did, or if a process exited. `--slower N` divides the load by N.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { agent } from '../../src/app/agent/define.js';
import type { Client } from '../../src/app/client/client.js';
import { connect } from '../../src/app/client/connect.js';
import { many } from '../../src/base/telemetry/define-metric.js';
import { capability } from '../../src/core/worker/capability.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { strangerAt } from '../support/amqp.js';
import { growing, type Sample } from './growth.js';

// As in the tests.

const SAMPLES = 120;
const MIN_SAMPLE_MS = 5000;
const HEAP_MB = 96;
const RETENTION_MS = '20000';
/** What has a fixed bound that a run is too short to reach. It is reported with that bound, and may grow. */
const LASTING: readonly (readonly [name: RegExp, bound: string])[] = [
  [/^redis: \w+ muster:(discarded|helped)/, '30 days'],
  [/^redis: \w+ muster:feed-(numbers|sources)/, '10,000 processes'],
  [/^redis: \w+ muster:(throughput|chart|autonomy)/, 'one key per period of a chart, for 1 hour to 30 days'],
  [/^redis: \w+ muster:budget:charge/, '15 minutes'],
  [/^redis: \w+ muster:journal:appended/, '1 day'],
  [/^redis: \w+ muster:blob|^blobs/, 'about 2 hours'],
  [/^postgres: (rows in charges|MB)$/, 'charges are kept for 90 days'],
  [/metric series$/, `${many.cap} values per label`],
];
const ROOT = join(__dirname, '../..');

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '20' },
    slower: { type: 'string', default: '1' },
    agent: { type: 'boolean', default: false },
  },
});

/** What the long-lived agent does: some tasks succeed, some fail once, some die. */
async function runAgent(): Promise<void> {
  const work = capability('work').handle(async (input, context) => {
    await context.progress(0.5);
    const { fails = 0 } = input as { readonly fails?: number };
    if (context.attempt <= fails) throw new Error('on purpose');
    return { done: context.id };
  });
  const echo = capability('echo').handle((input) => input);
  const order = workflow('order', async ({ n }: { n: number }, flow) => {
    await flow.step('book', () => flow.context.spend({ usd: 0.01 }), { undo: () => null });
    await flow.task('pack', 'work', {});
    await flow.sleep('settle', 2000);
    if (n % 5 === 0) throw Object.assign(new Error('on purpose'), { retryable: false });
    return 'x'.repeat(n % 4 === 0 ? 100_000 : 10);
  });
  await agent('worker', [work, echo, order], { concurrency: 8 }).start();
}

class Soak {
  readonly #directory = mkdtempSync(join(tmpdir(), 'muster-soak-'));
  readonly #processes = new Map<string, { readonly child: ChildProcess; readonly metrics: number }>();
  readonly #failures: string[] = [];
  readonly #samples: Sample[] = [];
  #services!: Services;
  #settings!: Record<string, string>;
  #api = '';

  async run(minutes: number): Promise<number> {
    this.#services = await startServices({
      directory: join(this.#directory, 'servers'),
      managementPlugin: true,
      postgres: true,
    });
    for (const name of ['tmp', 'blobs']) mkdirSync(join(this.#directory, name));
    const [manager, api, http, worker] = (await freePorts([undefined, undefined, undefined, undefined])) as [
      number,
      number,
      number,
      number,
    ];
    this.#api = `http://127.0.0.1:${http}`;
    this.#settings = {
      AMQP_URL: this.#services.amqpUrl!,
      REDIS_URL: this.#services.redisUrl!,
      MUSTER_RETENTION_MS: RETENTION_MS,
      MUSTER_STREAM_RETENTION_MS: RETENTION_MS,
      MUSTER_DEAD_LETTER_RETENTION_MS: RETENTION_MS,
      MUSTER_JOURNAL_RETENTION_MS: RETENTION_MS,
      MUSTER_POSTGRES_URL: this.#services.postgresUrl!,
      MUSTER_ARCHIVE_AFTER_MS: '5000',
      MUSTER_BLOBS: pathToFileURL(join(this.#directory, 'blobs')).href,
      MUSTER_BLOB_THRESHOLD: '65536',
      MUSTER_LOG_LEVEL: 'silent',
      MUSTER_FEED_LENGTH: '500',
    };
    try {
      const main = ['-r', './test/support/register.cjs', 'src/interfaces/cli/main.ts'];
      this.#start('manager', [...main, 'manager'], manager);
      this.#start('api', [...main, 'api'], api, { MUSTER_API_PORT: String(http) });
      this.#start('agent', ['-r', './test/support/register.cjs', __filename, '--agent'], worker);
      await this.#load(Date.now() + minutes * 60_000);
    } finally {
      for (const { child } of this.#processes.values()) {
        child.removeAllListeners('exit');
        const ended = new Promise((resolve) => child.once('exit', resolve));
        if (child.exitCode === null && child.signalCode === null && child.kill()) await ended;
      }
      await this.#services.stop();
      rmSync(this.#directory, { recursive: true, force: true });
    }
    return this.#verdict();
  }

  #start(name: string, program: string[], metrics: number, more: Record<string, string> = {}): void {
    const child = spawn(process.execPath, [`--max-old-space-size=${HEAP_MB}`, ...program], {
      cwd: ROOT,
      stdio: ['ignore', 'ignore', 'inherit'],
      env: {
        ...process.env,
        ...this.#settings,
        ...more,
        MUSTER_METRICS_PORT: String(metrics),
        TMPDIR: join(this.#directory, 'tmp'),
      },
    });
    child.once('exit', (code, signal) => this.#failures.push(`${name} ended: ${signal ?? code}`));
    this.#processes.set(name, { child, metrics });
  }

  /** Runs all workloads concurrently until the time is up. A failed step is counted and does not end the load. */
  async #load(until: number): Promise<void> {
    const client = await connect({ settings: this.#settings });
    const stranger = await (await strangerAt(this.#services.amqpUrl!)).createConfirmChannel();
    let turns = 0;
    const errors = new Map<string, number>();
    const repeat = async (ms: number, step: (n: number) => Promise<unknown>): Promise<void> => {
      for (let n = 0; Date.now() < until && this.#failures.length === 0; n++) {
        const began = Date.now();
        await step(n).catch((error: Error) => errors.set(error.message, (errors.get(error.message) ?? 0) + 1));
        turns += 1;
        await delay(Math.max(0, Math.min(until, began + ms) - Date.now()));
      }
    };
    const every: typeof repeat = (ms, step) => repeat(ms * Number(values.slower), step);
    await Promise.all([
      every(100, async (n) => client.result(await client.submit('work', { fails: n % 10 === 0 ? 1 : 0 }))),
      every(2000, () => this.#die(client)),
      every(1000, async () => {
        const { id } = await client.run({
          tasks: [
            { key: 'a', capability: 'work' },
            { capability: 'echo', after: ['a'] },
          ],
        });
        await client.runOutcome(id);
      }),
      every(1000, async (n) => client.outcome(await client.submit('order', { n }, { idempotencyKey: `order-${n}` }))),
      every(200, () => client.request('echo', 'echo', { hello: 1 })),
      every(500, () => client.publish('soak.tick', { at: Date.now() })),
      every(1000, () => this.#overHttp()),
      every(1000, async () => client.cancel(await client.submit('nobody-offers-this', {}))),
      every(3000, (n) => this.#shortLived(n)),
      every(500, async (n) => {
        const message = Buffer.from('{"capability":"echo"}');
        stranger.publish('muster.task', 'task.echo.p1', message, { messageId: `stranger-${n}`, persistent: true });
        await stranger.waitForConfirms();
      }),
      repeat(Math.max(MIN_SAMPLE_MS, (until - Date.now()) / SAMPLES), () => this.#sample(client)),
    ]);
    await client.close();
    process.stderr.write(`${turns} steps of load; failed: ${JSON.stringify([...errors])}\n`);
  }

  async #die(client: Client): Promise<void> {
    await client.outcome(await client.submit('work', { fails: 9 }, { retry: { max_attempts: 1 } }));
  }

  async #overHttp(): Promise<void> {
    const body = JSON.stringify({ capability: 'work', parameters: {} });
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(`${this.#api}/api/v1/tasks`, { method: 'POST', headers, body });
    if (!answer.ok) throw new Error(`POST /api/v1/tasks: ${answer.status}`);
    await (await fetch(`${this.#api}/api/v1/tasks?limit=5`)).text();
  }

  /** A short-lived client, and an agent with a new name and capability. */
  async #shortLived(n: number): Promise<void> {
    const client = await connect({ settings: this.#settings });
    const name = `review-pr-${n}`;
    const reviewer = await agent(
      `reviewer-${n}`,
      capability(name).handle(() => 'fine'),
    ).start(client);
    await client.result(await client.submit(name, {}));
    await reviewer.stop();
    await client.close();
  }

  async #sample(client: Client): Promise<void> {
    const counts: Record<string, number> = {};
    for (const [name, { child, metrics }] of this.#processes) {
      const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
      const series = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
      const sumOf = (metric: string): number =>
        series.reduce(
          (sum, line) => sum + (line.split(/[{ ]/, 1)[0] === metric ? Number(line.split(' ').at(-1)) : 0),
          0,
        );
      counts[`${name}: heap, MB`] = sumOf('nodejs_heap_size_used_bytes') / 2 ** 20;
      counts[`${name}: active resources`] = sumOf('nodejs_active_resources');
      counts[`${name}: metric series`] = series.length;
      counts[`${name}: metric series without short-lived names`] = series.filter(
        (line) => !/review(-pr|er)-\d/.test(line),
      ).length;
      if (new Set(text.match(/capability="[^"]*"/g)).size > 2 * many.cap)
        this.#failures.push(`${name} does not cap the values of a label`);
      const fds = `/proc/${child.pid}/fd`;
      if (process.platform === 'linux') counts[`${name}: open files`] = readdirSync(fds).length;
      if (process.platform === 'linux')
        counts[`${name}: resident, MB`] =
          Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? 0) / 1024;
    }
    counts['temporary files'] = readdirSync(join(this.#directory, 'tmp'), { recursive: true }).length;
    Object.assign(counts, await this.#inRedis(), await this.#inRabbit(), await this.#inPostgres(client));
    counts['blobs: files and folders'] = readdirSync(join(this.#directory, 'blobs'), { recursive: true }).length;
    this.#samples.push({ at: Date.now(), counts });
  }

  async #inRedis(): Promise<Record<string, number>> {
    const { openRedis } = await import('../../src/base/redis/client.js');
    const redis = await openRedis({ url: this.#services.redisUrl!, name: 'soak' });
    try {
      const counts: Record<string, number> = {};
      const commands = { hash: 'hlen', zset: 'zcard', set: 'scard', list: 'llen', stream: 'xlen' } as const;
      for (const key of await redis.keys('muster:*')) {
        // Ids and short-lived names have digits or braces.
        const [kind] = /^muster:[^:]+(:#?[a-z-]+(?=:|$))*/.exec(key)!;
        counts[`redis: keys ${kind}:*`] = (counts[`redis: keys ${kind}:*`] ?? 0) + 1;
        const type = (await redis.type(key)) as keyof typeof commands;
        // For singleton keys, measure their size.
        if (key === kind && type in commands) counts[`redis: in ${kind}`] = await redis[commands[type]](key);
      }
      return counts;
    } finally {
      redis.disconnect();
    }
  }

  async #inPostgres({ instance: { ports } }: Client): Promise<Record<string, number>> {
    const { query } = ports.postgres!;
    const counts: Record<string, number> = {};
    for (const [store, bytes] of Object.entries(await ports.storageUse!())) counts[`${store}: MB`] = bytes / 2 ** 20;
    for (const { relname } of await query('SELECT relname FROM pg_stat_user_tables'))
      counts[`postgres: rows in ${relname}`] = Number(
        (await query(`SELECT count(*) FROM muster.${relname}`))[0]!.count,
      );
    return counts;
  }

  async #inRabbit(): Promise<Record<string, number>> {
    const { username, password, origin } = new URL(this.#services.managementUrl!);
    const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` };
    const ask = async (path: string): Promise<unknown> => (await fetch(`${origin}/api/${path}`, { headers })).json();
    const overview = (await ask('overview')) as Record<'object_totals' | 'queue_totals', Record<string, number>>;
    const bindings = (await ask('bindings')) as unknown[];
    const totals = Object.entries(overview.object_totals).map(([kind, count]) => [`rabbitmq: ${kind}`, count]);
    return {
      ...Object.fromEntries(totals),
      'rabbitmq: messages': overview.queue_totals.messages ?? 0,
      'rabbitmq: bindings': bindings.length,
    };
  }

  #verdict(): number {
    const boundOf = (name: string): string | undefined => LASTING.find(([pattern]) => pattern.test(name))?.[1];
    const grown = growing(this.#samples).filter(({ name }) => boundOf(name) === undefined);
    const last = this.#samples.at(-1)?.counts ?? {};
    process.stdout.write('After a third, two thirds and all of the time:\n');
    const shown = [1, 2, 3].map((third) => this.#samples[Math.ceil((this.#samples.length * third) / 3) - 1]);
    for (const name of Object.keys(last).sort()) {
      const figures = shown.map((sample) => Math.round((sample!.counts[name] ?? 0) * 10) / 10).join(', ');
      process.stdout.write(`${name}: ${figures}${boundOf(name) === undefined ? '' : ` (bound: ${boundOf(name)})`}\n`);
    }
    for (const failure of this.#failures) process.stdout.write(`FAILED ${failure}\n`);
    for (const { name, thirds } of grown)
      process.stdout.write(`GROWS ${name}: ${thirds.map((median) => Math.round(median * 10) / 10).join(', ')}\n`);
    const isWell = grown.length === 0 && this.#failures.length === 0 && this.#samples.length >= 12;
    process.stdout.write(isWell ? 'Nothing grows.\n' : 'Not well: see above.\n');
    return isWell ? 0 : 1;
  }
}

async function main(): Promise<void> {
  if (values.agent) return runAgent();
  const minutes = Number(values.minutes);
  if (!(minutes >= 2)) {
    process.stderr.write('Usage: npm run soak -- [--minutes M]   (2 or more; 20 tell slow growth from none)\n');
    process.exit(2);
  }
  process.exitCode = await new Soak().run(minutes);
}

void main();
