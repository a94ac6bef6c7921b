// Replace this with your own database and payment service.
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

/** By order: the idempotency key of its refund. In your database, make the order a unique key of the refunds. */
const refunds = new Map<string, string | undefined>();

/**
 * The customer approves this call, so the shop's own rules must hold here. A call that a crash has interrupted runs again
 * with the same idempotency key, for which a payment service pays only once.
 */
export async function payBack(customer: string, id: string, usd: number, idempotencyKey?: string) {
  const order = findOrder(customer, id);
  if (usd > order.usd) throw new Error(`Order ${id} cost only $${order.usd}.`);
  const isRepeat = idempotencyKey !== undefined && refunds.get(id) === idempotencyKey;
  if (refunds.has(id) && !isRepeat) throw new Error(`Order ${id} has already been refunded.`);
  refunds.set(id, idempotencyKey);
  console.log(`Refunded $${usd} for order ${id}, with the key ${idempotencyKey}`);
  return { refundedUsd: usd };
}

export function trackParcel(parcel: string) {
  return { parcel, location: 'the depot in Leeds', arrives: 'tomorrow' };
}
