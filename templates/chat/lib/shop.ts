// Replace this with your own database and payment service.
import { DatabaseSync } from 'node:sqlite';

const ORDERS = [
  { id: '1001', customer: 'ann', item: 'Desk lamp', usd: 49, parcel: 'PX-77' },
  { id: '1002', customer: 'ann', item: 'Wool blanket', usd: 85, parcel: 'PX-78' },
];

/** The model chooses `id`, but never the customer. */
export function findOrder(customer: string, id: string) {
  const order = ORDERS.find((one) => one.id === id && one.customer === customer);
  if (order === undefined) throw new Error(`You have no order ${id}.`);
  return order;
}

let database: DatabaseSync | undefined;

/** Stored, because a conversation outlasts this process. The order is the unique key. */
function refunds(): DatabaseSync {
  database ??= new DatabaseSync(process.env.SHOP_FILE || 'shop.sqlite', { timeout: 5000 });
  database.exec('CREATE TABLE IF NOT EXISTS refunds (order_id TEXT PRIMARY KEY, idempotency_key TEXT NOT NULL)');
  return database;
}

/**
 * An approval does not replace the shop's own rules. A call that a crash has interrupted runs again with the same
 * idempotency key, for which a payment service pays only once.
 */
export async function payBack(customer: string, id: string, usd: number, idempotencyKey: string = crypto.randomUUID()) {
  const order = findOrder(customer, id);
  if (usd > order.usd) throw new Error(`Order ${id} cost only $${order.usd}.`);
  refunds().prepare('INSERT OR IGNORE INTO refunds VALUES (?, ?)').run(id, idempotencyKey);
  const first = refunds().prepare('SELECT idempotency_key FROM refunds WHERE order_id = ?').get(id);
  if (first?.idempotency_key !== idempotencyKey) throw new Error(`Order ${id} has already been refunded.`);
  console.log(`Refunded $${usd} for order ${id}, with the key ${idempotencyKey}`);
  return { refundedUsd: usd };
}

export function trackParcel(parcel: string) {
  return { parcel, location: 'the depot in Leeds', arrives: 'tomorrow' };
}
