// One program in each language, with two subscriptions, a responder and a handler of broadcasts.
import { setTimeout as sleep } from 'node:timers/promises';
import { capability, deliveryOf } from '../../../src/index.js';
import { startAgent } from '../../python/support.js';
import type { DeployedWorld } from '../../support/deployed-world.js';
import { serving } from '../../support/http.js';
import { TcpProxy } from '../../support/tcp-proxy.js';

export type Kind = 'parallel' | 'ordered' | 'request' | 'broadcast';
export type Call = readonly [kind: Kind, n: number, step: 'began' | 'done'];

/** Its handler takes `ms`, and its first attempts fail. */
export interface Message {
  readonly n: number;
  readonly ms: number;
  readonly failures: number;
}

export const MAX_ATTEMPTS = 3;

export interface Receiver {
  /** What the handlers of all its processes have done. */
  calls(): Call[];
  /** Resolves to the function that stops the new process gracefully. */
  start(): Promise<() => Promise<unknown>>;
  /** Between the receiver and the servers. */
  readonly network: TcpProxy;
  close(): Promise<void>;
}

async function typescript({ admin: w, logins }: DeployedWorld): Promise<Receiver> {
  const agent = { id: 'receiver', capabilities: ['request', 'broadcast'], subscriptions: ['parallel', 'ordered'] };
  await logins.apply({ agents: [agent] });
  const settings = logins.as('agent.receiver');
  const network = await TcpProxy.start(settings.AMQP_URL!);
  const calls: Call[] = [];
  const act = async (kind: Kind, given: unknown, attempt: number): Promise<number> => {
    const { n, ms, failures } = given as Message;
    calls.push([kind, n, 'began']);
    await sleep(ms);
    if (attempt <= failures) throw new Error('the database is down');
    calls.push([kind, n, 'done']);
    return n;
  };
  const offers = [
    capability('request', { breaker: false }).handle((input, { attempt }) => act('request', input, attempt)),
    capability('broadcast').handle((input) => act('broadcast', input, Number.POSITIVE_INFINITY)),
  ];
  async function start() {
    const running = await w.join('receiver', offers, {}, { ...settings, AMQP_URL: network.url });
    for (const [durable, concurrency] of [
      ['parallel', 8],
      ['ordered', 1],
    ] as const) {
      const options = { durable, concurrency, retry: { max_attempts: MAX_ATTEMPTS, base_ms: 100 } };
      await running.client.subscribe(
        'order.*',
        async (event) => void (await act(durable, event.data, deliveryOf(event).attempt)),
        options,
      );
    }
    return () => running.stop();
  }
  return { calls: () => calls, start, network, close: () => w.endMembers().then(() => network.stop()) };
}

async function python({ admin: w, logins }: DeployedWorld): Promise<Receiver> {
  const http = await serving(await w.connect('api', logins.as('manager')));
  const network = await TcpProxy.start(http.api.url);
  const processes: Awaited<ReturnType<typeof startAgent>>[] = [];
  async function start() {
    const process = await startAgent('receiver.py', { api: network.url.replace(/\/$/, '') });
    processes.push(process);
    return () => process.stop();
  }
  const calls = () =>
    processes.flatMap(({ stdout }) => stdout.split('\n').slice(0, -1)).map((line) => JSON.parse(line));
  async function close(): Promise<void> {
    await Promise.all(processes.map((process) => process.kill()));
    await network.stop();
    await http.stop();
  }
  return { calls, start, network, close };
}

export const RECEIVERS = { typescript, python };
