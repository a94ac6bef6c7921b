// The application of span-tree.full.test.ts: a manager, an API and an agent in one process. It starts the same scenario
// through each entrance, in a trace of its own, and sends its parent what the handlers saw.
import { setTimeout } from 'node:timers/promises';
import { context, createTraceState, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { serve } from '../../../src/app/client/serve.js';
import { parseTraceparent } from '../../../src/base/telemetry/tracing.js';
import { agent, capability, connect } from '../../../src/index.js';
import { serving } from '../../support/http.js';

export interface Scenario {
  readonly settings: Record<string, string | number>;
  /** How many tasks of other traces compete with the scenario at all times. */
  readonly backlog: number;
  readonly extras: { readonly tracestate: string; readonly baggage: string };
  /** By entrance: the traceparent of its publisher. */
  readonly publishers: Readonly<Record<string, string>>;
}

const SECRET = 'the token of the webhook';

type Headers = { readonly traceparent: string } & Scenario['extras'];

async function main(): Promise<void> {
  const { settings, backlog, extras, publishers } = JSON.parse(process.argv[2]!) as Scenario;
  const prefix = settings.MUSTER_PREFIX;
  const client = await connect({ settings });
  await serve({ settings });
  const api = await serving(client);
  const { bus } = client.instance.ports;
  const seen: Record<string, string>[] = [];
  let onDone = (): void => {};

  const retry = { max_attempts: 2, base_ms: 10 };
  const offers = [
    capability('order').handle(async (_, own) => {
      const tasks = [
        { key: 'pack', capability: 'pack' },
        { key: 'charge', capability: 'charge', after: ['pack'], retry },
        { key: 'ship', capability: 'ship', after: ['pack', 'charge'] },
      ];
      await own.client.run({ tasks });
    }),
    capability('pack').handle(() => null),
    capability('charge').handle(async (input, { attempt }) => {
      if (input === 'other') await setTimeout(20);
      else if (attempt === 1) throw new Error('declined');
    }),
    capability('ship').handle((_, { traceHeaders }) => {
      seen.push(traceHeaders);
      onDone();
    }),
  ];
  await agent('shop', offers, { concurrency: 2 }).start({ settings });

  const queue = `orders-${prefix}`;
  await bus.declare({ exchanges: [], queues: [{ name: queue, kind: 'quorum', arguments: {} }], bindings: [] }, 'once');
  const task = { capability: 'order' };
  await client.triggers.set({ name: 'topic', when: { topic: 'ordered' }, task });
  await client.triggers.set({ name: 'queue', when: { queue }, task });
  process.env.MUSTER_SECRET_HOOK = SECRET;
  await client.triggers.set({ name: 'hook', when: { webhook: 'gitlab', secret_env: 'MUSTER_SECRET_HOOK' }, task });

  const publish = (exchange: string, routingKey: string, body: object, headers: Headers) =>
    bus.publish({ exchange, routingKey, body: Buffer.from(JSON.stringify(body)), headers });
  const entrances: Record<string, (headers: Headers) => Promise<unknown>> = {
    sdk: (headers) => inContext(headers, () => client.submit('order')),
    amqp: (headers) => publish(`${prefix}.task`, 'task.order.p2', { id: 'published', ...task }, headers),
    run: (headers) => publish(`${prefix}.submit`, 'run', { tasks: [task] }, headers),
    topic: (headers) => inContext(headers, () => client.publish('ordered', {})),
    queue: (headers) => publish('', queue, {}, headers),
    http: (headers) => post(`${api.api.url}/api/v1/tasks`, task, headers),
    webhook: (headers) => post(`${api.api.url}/hooks/hook`, {}, { ...headers, 'x-gitlab-token': SECRET }),
  };
  const compete = async (): Promise<never> => {
    for (;;) await client.result(await client.submit('charge', 'other'));
  };
  for (let n = 0; n < backlog; n++) compete().catch(fail);
  for (const [name, traceparent] of Object.entries(publishers)) {
    const done = new Promise<void>((resolve) => (onDone = resolve));
    await entrances[name]!({ traceparent, ...extras });
    await done;
  }
  await client.triggers.remove('queue');
  await bus.removeQueue(queue);
  process.send!(seen);
  process.once('disconnect', () => process.exit(0));
}

/** As inside a request that an instrumented server is handling. */
function inContext<T>({ traceparent, tracestate, baggage }: Headers, run: () => T): T {
  const [key, value] = baggage.split('=') as [string, string];
  const span = { ...parseTraceparent(traceparent)!, traceState: createTraceState(tracestate) };
  const withSpan = trace.setSpanContext(ROOT_CONTEXT, span);
  return context.with(propagation.setBaggage(withSpan, propagation.createBaggage({ [key]: { value } })), run);
}

/** The parent sends it, since a host would replace the headers of this process's requests. */
const post = async (url: string, body: object, headers: object) => process.send!({ url, body, headers });

function fail(error: unknown): never {
  console.error(error);
  process.exit(1);
}

main().catch(fail);
