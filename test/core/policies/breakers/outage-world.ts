// A service with outages, and a fleet with default options that calls it, on virtual time.
import { agent, type Context, capability } from 'muster';
import { ManualWorld } from 'muster/testing';

export const MINUTE = 60_000;

export interface Input {
  readonly n: number;
  /** The service fails for this input even while it is up. */
  readonly isPoison?: boolean;
}

/** How a handler calls the service. */
export const WAYS = {
  'under context.breaker()': (call: () => Promise<void>, context: Context) => context.breaker('forge', call),
  'without context.breaker()': (call: () => Promise<void>) => call(),
};
export type Way = keyof typeof WAYS;

export const unavailable = () => new Error('The forge is down', { cause: new Response(null, { status: 503 }) });

export class OutageWorld {
  readonly world: ManualWorld;
  /** In the order in which they began. */
  readonly calls: { readonly n: number; readonly at: number; readonly isOk: boolean }[] = [];
  /** Whether the service is down, by the ms since the world was opened. */
  isDown: (ms: number) => boolean = () => false;
  callMs = 100;
  readonly #openedAt: number;
  readonly #agents: { stop(): Promise<unknown> }[] = [];

  private constructor(world: ManualWorld) {
    this.world = world;
    this.#openedAt = world.clock.now();
  }

  static async open(): Promise<OutageWorld> {
    return new OutageWorld(await ManualWorld.open());
  }

  get now(): number {
    return this.world.clock.now() - this.#openedAt;
  }

  readonly call = async ({ n, isPoison }: Input): Promise<void> => {
    const isOk = !isPoison && !this.isDown(this.now);
    this.calls.push({ n, at: this.now, isOk });
    await new Promise<void>((resolve) => this.world.clock.after(this.callMs, resolve));
    if (!isOk) throw unavailable();
  };

  async start(way: Way, agents = 1): Promise<void> {
    const offer = capability('open-pr').handle((input, context) =>
      WAYS[way](() => this.call(input as unknown as Input), context),
    );
    for (let n = 0; n < agents; n++) await this.join(offer);
  }

  async join(offer: Parameters<typeof agent>[1]): Promise<void> {
    const defined = agent(`agent-${this.#agents.length}`, offer, { concurrency: 4 });
    this.#agents.push(await this.world.until(defined.start(this.world.client)));
  }

  async submit(input: Input, options = {}): Promise<string> {
    return (await this.world.client.submit('open-pr', input, options)).id;
  }

  /** Submits the tasks 0 to `count` - 1, of which the first `urgent` are P0. */
  submitMany(count: number, urgent = 0, isPoison = (_: number) => false): Promise<string[]> {
    const submit = (n: number) => this.submit({ n, isPoison: isPoison(n) }, { priority: n < urgent ? 'P0' : 'P2' });
    return this.world.until(Promise.all(Array.from({ length: count }, (_, n) => submit(n))));
  }

  /** Waits until the tasks have ended, and counts them by status. */
  async ends(ids: readonly string[], limitMs = 45 * MINUTE): Promise<Record<string, number>> {
    const { world } = this;
    const outcomes = await world.until(Promise.all(ids.map((id) => world.client.outcome(id))), limitMs);
    const counts: Record<string, number> = {};
    for (const { status } of outcomes) counts[status] = (counts[status] ?? 0) + 1;
    return counts;
  }

  /** The breakers that have opened so far. */
  async opened(): Promise<string[]> {
    return (await this.world.client.instance.ports.breakers.list()).map(({ name }) => name);
  }

  async close(): Promise<void> {
    for (const running of this.#agents) await this.world.until(running.stop());
    await this.world.close();
  }
}

export type Size = readonly [tasks: number, seconds: number, agents: number];

/** The calls that a fleet may make until its breaker opens, and then one probe at least every two minutes. */
const maxCalls = ([tasks, seconds, agents]: Size): number =>
  tasks < 5 ? tasks * (8 + seconds / 32) : 15 * agents + 5 + seconds / 120;

/** Tests that a backlog outlasts an outage, for each size. */
export function describeOutages(sizes: readonly Size[]): void {
  describe.each(Object.keys(WAYS) as Way[])('an outage, %s,', (way) => {
    it.each(sizes)(
      'kills none of %i tasks in %i s on %i agents, gets few calls, and ends with P0 first',
      async (...size) => {
        const [tasks, seconds, agents] = size;
        const urgent = Math.ceil(tasks / 10);
        const fleet = await OutageWorld.open();
        try {
          fleet.isDown = (ms) => ms < seconds * 1000;
          const ids = await fleet.submitMany(tasks, urgent);
          await fleet.start(way, agents);
          // Thousands of callers that wait for outcomes would poll throughout the outage.
          const isDone = () => fleet.calls.filter(({ isOk }) => isOk).length === tasks;
          await fleet.world.advance(seconds * 1000);
          while (!isDone() && fleet.now < 45 * MINUTE) await fleet.world.advance(10_000);
          expect(await fleet.ends(ids, MINUTE)).toEqual({ completed: tasks });

          const { calls } = fleet;
          expect(calls.filter(({ isOk }) => !isOk).length).toBeLessThanOrEqual(maxCalls(size));
          const succeeded = calls.filter(({ isOk }) => isOk);
          expect(succeeded).toHaveLength(tasks);
          expect(succeeded[0]!.at).toBeLessThan(seconds * 1000 + 2.5 * MINUTE);
          // Only the probe, the tasks that start beside the last P0 task, and the share of lower classes may be earlier.
          const overtaking = succeeded.findLastIndex(({ n }) => n < urgent) + 1 - urgent;
          expect(overtaking).toBeLessThanOrEqual(tasks < 5 ? 0 : 1 + 4 * (agents - 1) + Math.floor(urgent / 16));
        } finally {
          await fleet.close();
        }
      },
      300_000,
    );
  });
}
