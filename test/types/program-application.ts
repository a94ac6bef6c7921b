// Never run, only checked by `tsc`. The generic types that 2c92d97c added, which the recording of types cannot compare.
import {
  type BeginTransaction,
  type Client,
  type Flow,
  type Topic,
  type TransactionOf,
  type TypedEvent,
  topic,
} from 'muster';
import { adapterOf } from 'muster/adapter';
import { contract, type HttpClient, type TaskHandle } from 'muster/client';
import type { Pool, PoolClient } from 'pg';
import { z } from 'zod';

const paid = topic('order.paid', { data: z.object({ order: z.string().transform(Number) }) });
export const declared: Topic<{ order: string }, { order: number }> = paid;

export async function useTopic(
  client: Client,
  http: HttpClient,
  book: (event: TypedEvent<{ order: number }>) => void,
): Promise<void> {
  await client.subscribe(paid, book);
  await client.subscribe([paid], ({ data }) => void data.order.toFixed());
  await client.publish(paid, { order: '7' });
  await http.publish(paid, { order: '7' });
  // @ts-expect-error: a publisher passes the input of the schema.
  await client.publish(paid, { order: 7 });
}

export async function useContract(client: Client, http: HttpClient): Promise<number[]> {
  const price = contract('price', { input: z.object({ item: z.string() }), output: z.number() });
  // @ts-expect-error: the input does not fit the contract.
  await http.submit(price, { item: 7 });
  const task: TaskHandle<number> = await http.submit(price, { item: 'tea' });
  return [await http.result(task), await client.result(await client.submit(price, { item: 'tea' }))];
}

export const useTransactionOf = (transaction: TransactionOf<Pool>): PoolClient => transaction;

export async function useTransactions(
  client: Client,
  flow: Flow,
  pool: Pool,
  begin: BeginTransaction<{ count(): Promise<number> }>,
): Promise<number[]> {
  return [
    await client.transaction(pool, 'key', async (tx) => (await tx.query('SELECT 1')).rows.length),
    await client.transaction(begin, 'key', (tx) => tx.count()),
    await flow.transaction('read', pool, async (tx) => (await tx.query('SELECT 1')).rows.length),
    await flow.transaction('count', begin, (tx) => tx.count(), { undo: (count) => void count.toFixed() }),
  ];
}

export async function useAdapter(flow: Flow): Promise<[number, Date]> {
  const { step, hold } = adapterOf(flow);
  return [await step('length', async (key) => key.length), await hold(() => new Date())];
}
