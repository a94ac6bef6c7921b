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

/** Runs again if a crash interrupts it. A payment service pays only once for each idempotency key. */
export async function payBack(customer: string, id: string, usd: number, idempotencyKey?: string) {
  const order = findOrder(customer, id);
  if (usd > order.usd) throw new Error(`Order ${id} cost only $${order.usd}.`);
  console.log(`Refunded $${usd} for order ${id}, with the key ${idempotencyKey}`);
  return { refundedUsd: usd };
}

export function trackParcel(parcel: string) {
  return { parcel, location: 'the depot in Leeds', arrives: 'tomorrow' };
}
