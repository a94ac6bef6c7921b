// Processes with connections of their own to one in-memory broker, on virtual time.
import type { EventName, EventRecord } from '../../src/app/catalog.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { startManager } from '../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import type { BrokerVersion } from '../../src/base/bus/memory/queue.js';
import { isolatedConfig } from '../../src/base/process/config.js';
import { type Clock, sleep } from '../../src/base/time/clock.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';

const STEP_MS = 25;

export class VirtualFleet {
  readonly clock = new ManualClock();
  readonly world: MemoryWorld;
  readonly broker: MemoryWorld['broker'];
  readonly events: EventRecord[] = [];

  constructor(brokerVersion?: BrokerVersion) {
    this.world = new MemoryWorld({ clock: this.clock, brokerVersion });
    this.broker = this.world.broker;
  }

  /** `skewMs`: how far the clock of the process is ahead. */
  async connect(name = 'client', settings: Record<string, string> = {}, skewMs = 0): Promise<Client> {
    const own = portsOf(this.world, (emitter) => void emitter.on((record) => void this.events.push(record)));
    const clock: Clock = {
      now: () => this.clock.now() + skewMs,
      monotonic: () => this.clock.monotonic(),
      after: (...timer) => this.clock.after(...timer),
    };
    const config = isolatedConfig({ MUSTER_LOG_LEVEL: 'silent', MUSTER_REPLICAS: 'off', ...settings });
    const instance = await Instance.open({ ...own, clock }, config, name);
    return new Client(instance, () => instance.close().then(() => own.close()));
  }

  manager() {
    const ports = portsOf(this.world);
    return this.until(startManager(ports, isolatedConfig({ MUSTER_LOG_LEVEL: 'silent' }), 0, () => ports.close()));
  }

  sleep = (ms: number): Promise<void> => sleep(this.clock, ms);

  pass = (ms: number): Promise<void> => this.until(this.sleep(ms));

  /** Advances the clock until the promise settles, or the condition holds. */
  async until<T>(what: Promise<T> | (() => T | Promise<T>), limitMs = 120_000): Promise<T> {
    let isSettled = false;
    if (what instanceof Promise) void Promise.allSettled([what]).then(() => (isSettled = true));
    for (let ms = 0; ms <= limitMs; ms += STEP_MS) {
      // Lets messages that need no time make their round trips.
      for (let turn = 0; turn < 3; turn++) {
        this.clock.advance(0);
        await new Promise(setImmediate);
      }
      const value = what instanceof Promise ? isSettled : await what();
      if (value) return what instanceof Promise ? what : (value as T);
      this.clock.advance(STEP_MS);
    }
    throw new Error(`Still not so after ${limitMs} ms of virtual time: ${what}`);
  }

  /** The network of a process fails for this long. */
  async outage({ instance }: Client, ms: number): Promise<void> {
    this.broker.disconnect(instance.ports.bus);
    await this.sleep(ms);
    if (instance.ports.bus.state === 'connecting') this.broker.reconnect(instance.ports.bus);
  }

  seen<N extends EventName>(name: N): EventRecord<N>[] {
    return this.events.filter(({ event }) => event === name) as unknown as EventRecord<N>[];
  }

  /** The total count of `message.dropped`. */
  dropped(reason: string): number {
    return this.seen('message.dropped').reduce((sum, one) => sum + (one.reason === reason ? one.count : 0), 0);
  }
}
