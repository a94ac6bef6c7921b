// An application that uses Muster's three servers in both directions. Each of its callbacks runs one statement of its
// own, which names the callback in an alias, since Sentry removes literals. It prints what became of its transactions.
import { once } from 'node:events';
import { agent, capability, connect, workflow } from 'muster';
import { Pool } from 'pg';
import { serve } from '../../../../src/app/client/serve.js';
import { requireHost } from '../../../support/tracing-hosts/hosts.js';

const { settings, database, secret } = JSON.parse(process.argv[2]!);
const { trace } = requireHost('@opentelemetry/api') as typeof import('@opentelemetry/api');
const pool = new Pool({ connectionString: database, max: 1, idleTimeoutMillis: 0 });
const mark = (name: string, on: Pick<Pool, 'query'> = pool) => on.query(`SELECT true AS own_${name}`);

const pack = capability('pack').handle(async (input, context) => {
  await mark('handler');
  await context.emit(input);
  return input;
});

const order = workflow('order', async (input: { secret: string }, flow) => {
  await flow.task('pack', 'pack', input, { delayMs: 1 });
  const write = (text: string) =>
    `INSERT INTO entries AS own_${text} (text) VALUES ('${settings.MUSTER_PREFIX} own ${text}')`;
  await flow.transaction('book', pool, async (tx) => {
    await tx.query(write('commit'));
    await flow.context.client.publish('order.booked', input, { transaction: tx });
    return input;
  });
  const undone = flow.context.client.transaction(pool, flow.id, async (tx) => {
    await tx.query(write('rollback'));
    throw new Error('out of stock');
  });
  return undone.catch((error: Error) => error.message);
});

function inSpan<T>(name: string, work: () => Promise<T>): Promise<T> {
  if (process.env.SENTRY_AS_PROVIDER === 'off') return requireHost('@sentry/node').startSpan({ name }, work);
  return trace.getTracer('shop').startActiveSpan(name, (span) => work().finally(() => span.end()));
}

async function main(): Promise<void> {
  const connection = await pool.connect();
  connection.release();
  const client = await connect({ settings });
  const manager = await serve({ settings });
  const running = await agent('shop', [pack, order]).start(client);
  const heard = new EventTarget();
  const events = ['durable', 'transient'].map((name) => once(heard, name));
  const listener = (name: string) => async () => {
    await mark(name);
    heard.dispatchEvent(new Event(name));
  };
  await client.subscribe('order.booked', listener('durable'), { durable: 'ledger' });
  await client.subscribe('order.booked', listener('transient'));
  const result = await inSpan('checkout', async () => {
    const outcome = await client.result(await client.submit('order', { secret }));
    await mark('caller');
    return outcome;
  });
  await Promise.all(events);
  const reused = await pool.connect();
  const isUnharmed = reused === connection && !Object.hasOwn(reused, 'query') && reused.getTransactionStatus() === 'I';
  reused.release();
  await running.stop();
  await manager.stop();
  await client.close();
  await pool.end();
  if (process.env.SENTRY_TRACES_SAMPLE_RATE) await requireHost('@sentry/node').flush();
  console.log(JSON.stringify({ result, isUnharmed }));
}

void main();
