// A named point at which this process kills or pauses itself: just before a call, or just after it returns. The ports
// are wrapped, so production code is unaware of it.
import type { Redis } from 'ioredis';
import type { Ports } from '../../src/app/instance.js';
import type { Bus, Delivery } from '../../src/base/bus/port.js';
import { exchangeName } from '../../src/base/bus/topology.js';
import { StallTolerantRedis } from '../../src/base/redis/stall-tolerant-redis.js';
import { taskScript } from './redis-proxy.js';

export interface CrashPoint {
  /** 'script NAME' (a script of the task store), 'publish KIND' (an exchange), or 'ack'. */
  readonly at: string;
  readonly when: 'before' | 'after';
  readonly how: 'kill' | 'pause';
  /** Which matching call, counted from 1. Default: 1. */
  readonly nth?: number;
  /** Count only calls that returned work, for polling loops that usually find none. */
  readonly fruitful?: boolean;
}

let isReady = false;
/** Call it after the parent knows that this process has started. An earlier exit would count as a failed start. */
export const mayStrike = (): void => {
  isReady = true;
};

/** Wraps the ports so that they trigger at the crash point. Call it before connecting. */
export function arm(point: CrashPoint): (ports: Ports, prefix: string) => Ports {
  let left = point.nth ?? 1;
  const strike = (): void => {
    if (!isReady) return;
    left -= 1;
    if (left !== 0) return;
    process.kill(process.pid, point.how === 'kill' ? 'SIGKILL' : 'SIGSTOP');
  };
  const around = async <T>(fits: boolean, call: () => Promise<T>): Promise<T> => {
    if (fits && point.when === 'before') strike();
    const answer = await call();
    if (fits && point.when === 'after' && (point.fruitful !== true || /[a-z]/.test(JSON.stringify(answer)))) strike();
    return answer;
  };
  const [kind, name = ''] = point.at.split(' ');
  if (kind === 'script') armScripts(name, around);
  const ack = (delivery: Delivery): Delivery => {
    if (kind !== 'ack') return delivery;
    return new Proxy(delivery, {
      get(target, property: keyof Delivery) {
        if (property !== 'ack') return bound(target, property);
        return () => {
          if (point.when === 'before') strike();
          const sent = target.ack();
          // Acks are sent in the next event loop iteration.
          if (point.when === 'after') setTimeout(strike, 20);
          return sent;
        };
      },
    });
  };
  return (ports, prefix) => ({
    ...ports,
    bus: new Proxy(ports.bus, {
      get(target, property: keyof Bus) {
        switch (property) {
          case 'publish':
            return (message: Parameters<Bus['publish']>[0]) =>
              around(kind === 'publish' && message.exchange === exchangeName(prefix, name as 'task'), () =>
                target.publish(message),
              );
          case 'consume':
            return (queue: string, options: Parameters<Bus['consume']>[1], hear: (delivery: Delivery) => void) =>
              target.consume(queue, options, (delivery) => hear(ack(delivery)));
          case 'get':
            return async (queue: string) => {
              const delivery = await target.get(queue);
              return delivery === undefined ? undefined : ack(delivery);
            };
          default:
            return bound(target, property);
        }
      },
    }),
  });
}

function armScripts(name: string, around: <T>(fits: boolean, call: () => Promise<T>) => Promise<T>): void {
  const { digest, source } = taskScript(name);
  const { evalsha, eval: evalText } = StallTolerantRedis.prototype as unknown as Record<
    string,
    (...args: unknown[]) => Promise<unknown>
  >;
  Object.assign(StallTolerantRedis.prototype, {
    evalsha(this: Redis, ...args: unknown[]) {
      return around(args[0] === digest, () => evalsha!.apply(this, args));
    },
    eval(this: Redis, ...args: unknown[]) {
      return around(args[0] === source, () => evalText!.apply(this, args));
    },
  });
}

function bound<T extends object>(target: T, property: keyof T): unknown {
  const value = target[property];
  return typeof value === 'function' ? value.bind(target) : value;
}
