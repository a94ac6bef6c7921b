// A generated month of deployments, judged by the rules in docs/guides/releases.md. Two services count their versions
// separately, so they share release names by accident. An operator stops whatever the list says can be shut down.
import * as fc from 'fast-check';
import { capability, type Offer, workflow } from '../../../../src/index.js';
import type { Stage } from './releases.suite.js';

interface Process {
  stop(): Promise<unknown>;
}

export interface MonthStage extends Pick<Stage, 'client' | 'join' | 'until'> {
  /** Starts the service of 'mail' in another language. */
  startMailer?(release: string, isBad: boolean): Promise<Process>;
  loseRedis?(): Promise<void>;
  night?(): Promise<void>;
}

/** Each service is named after one of its capabilities. */
type Service = 'price' | 'mail';

const day = fc.record({
  service: fc.constantFrom<Service>('price', 'mail'),
  event: fc.constantFrom('deploy', 'deploy', 'bad', 'hold', 'restart', 'move'),
  approvals: fc.integer({ min: 0, max: 4 }),
});

function codeOf(service: Service, release: string, isBad: boolean): Offer[] {
  const answer = capability(service, { breaker: { volume: 4, openMs: 600_000 } }).handle(() => {
    if (isBad) throw new Error('The database is unavailable.');
    return release;
  });
  if (service === 'mail') return [answer];
  return [
    answer,
    capability('pay').handle(async (_, context) => [(await context.dependencies()).price, release]),
    workflow('order', async (_, flow) => {
      const mail = await flow.task('mail', 'mail', {});
      await flow.approval('ship');
      return [mail, release, await flow.task('price', 'price', {})];
    }),
  ];
}

export class Month {
  readonly #stage: MonthStage;
  readonly #versions = { price: 0, mail: 0 };
  readonly #current = { price: '', mail: '' };
  /** The processes of the releases that were held since the last deployment. */
  readonly #held: Record<Service, string[]> = { price: [], mail: [] };
  /** By '<service> <release>'. */
  readonly #processes = new Map<string, Process>();
  #waiting: { readonly id: string; readonly isRun: boolean; expected: string[] }[] = [];
  #started = 0;

  constructor(stage: MonthStage) {
    this.#stage = stage;
  }

  async run(seed: number, days: number): Promise<void> {
    for (const service of ['price', 'mail'] as const) await this.deploy(service);
    for (const [n, { service, event, approvals }] of (
      await fc.sample(fc.noBias(day), { seed, numRuns: days })
    ).entries()) {
      await this[event](service);
      await this.#submitWork();
      if (n === Math.floor(days / 2)) await this.#loseRedis();
      await this.#approve(approvals);
      await this.#stopRetired();
      await this.#stage.night?.();
    }
    await this.#approve(this.#waiting.length);
    await this.#stage.until(async () => (await this.#services()).every(({ status }) => status !== 'draining'));
    await this.#stopRetired();
    const needed = [`mail ${this.#current.mail}`, `price ${this.#current.price}`, ...Object.values(this.#held).flat()];
    expect([...this.#processes.keys()].sort()).toEqual(needed.sort());
    for (const key of this.#processes.keys()) await this.#stop(key);
  }

  async deploy(service: Service): Promise<void> {
    this.#current[service] = this.#nextRelease(service);
    this.#held[service] = [];
    await this.#start(service, this.#current[service]);
  }

  /** The breaker stays open for longer than any wait of this test. */
  async bad(service: Service): Promise<void> {
    const { client, until } = this.#stage;
    const release = this.#nextRelease(service);
    await this.#start(service, release, true);
    const retry = { max_attempts: 100, base_ms: 100, cap_ms: 100 };
    const tasks = await until(Promise.all(Array.from({ length: 24 }, () => client.submit(service, {}, { retry }))));
    await until(async () =>
      (await client.instance.ports.breakers.list()).some(({ name }) => name === `capability:${service}/${release}`),
    );
    await until(client.releases.rollback(release, { capability: service }));
    for (const task of tasks) expect(await until(client.result(task))).toBe(this.#current[service]);
    await this.restart(service);
  }

  async hold(service: Service): Promise<void> {
    const { client, until } = this.#stage;
    const release = this.#nextRelease(service);
    await until(client.releases.promote(release, { percent: 0, capability: service }));
    this.#held[service].push(`${service} ${release}`);
    await this.#start(service, release);
    await this.restart(service);
  }

  /** Meanwhile an earlier release may take new work, but no later one, which is held or was rolled back. */
  async restart(service: Service): Promise<void> {
    const { client, until } = this.#stage;
    const release = this.#current[service];
    await this.#stop(`${service} ${release}`);
    const task = await until(client.submit(service, {}, { retry: { max_attempts: 1 } }));
    await this.#start(service, release);
    expect(Number(await until(client.result(task)))).toBeLessThanOrEqual(Number(release));
  }

  async move(): Promise<void> {
    const { client, until } = this.#stage;
    const to = this.#current.price;
    for (const order of this.#waiting) {
      const [mail, from] = order.expected as [string, string];
      if (order.isRun || from === to) continue;
      await until(client.releases.move(from, { ids: [order.id], force: 'the steps are the same' }));
      order.expected = [mail, to, to];
    }
  }

  #nextRelease(service: Service): string {
    return String(++this.#versions[service]);
  }

  async #start(service: Service, release: string, isBad = false): Promise<void> {
    const { join, until, startMailer } = this.#stage;
    const foreign = service === 'mail' ? startMailer?.(release, isBad) : undefined;
    const starting = foreign ?? join(`pod-${++this.#started}`, codeOf(service, release, isBad), { release });
    this.#processes.set(`${service} ${release}`, await until<Process>(starting));
  }

  async #stop(key: string): Promise<void> {
    const process = this.#processes.get(key);
    if (process !== undefined) await this.#stage.until(process.stop());
    this.#processes.delete(key);
  }

  async #submitWork(): Promise<void> {
    const { client, until } = this.#stage;
    const { price, mail } = this.#current;
    const { id } = await until(client.submit('order', {}));
    const pay = { capability: 'pay', after: ['price'], constraints: { requires_approval: true } };
    const run = await until(client.run({ tasks: [{ capability: 'price' }, pay] }));
    await until(client.result(`${run.id}.price`));
    await this.#awaitQuestion(id);
    this.#waiting.push(
      { id, isRun: false, expected: [mail, price, price] },
      { id: `${run.id}.pay`, isRun: true, expected: [price, price] },
    );
  }

  async #awaitQuestion(id: string): Promise<void> {
    const { client, until } = this.#stage;
    await until(async () => (await client.task(id))?.waiting_for.includes('#approval:ship'));
  }

  async #approve(count: number): Promise<void> {
    const { client, until } = this.#stage;
    for (const { id, expected } of this.#waiting.splice(0, count)) {
      await until(client.approve(id));
      expect(await until(client.result(id))).toEqual(expected);
    }
  }

  /** Just after a move. Only workflows are recovered. */
  async #loseRedis(): Promise<void> {
    if (this.#stage.loseRedis === undefined) return;
    await this.deploy('price');
    await this.move();
    await this.#stage.loseRedis();
    this.#waiting = this.#waiting.filter(({ isRun }) => !isRun);
    for (const { id } of this.#waiting) await this.#awaitQuestion(id);
  }

  async #services() {
    return (await this.#stage.client.releases.list()).flatMap((release) => release.services ?? [release]);
  }

  async #stopRetired(): Promise<void> {
    for (const { name, capabilities, can_shut_down } of await this.#services())
      if (can_shut_down) await this.#stop(`${capabilities.includes('mail') ? 'mail' : 'price'} ${name}`);
  }
}
