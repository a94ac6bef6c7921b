// A handler that logs, and a client that follows its lines.
import { agent, capability, connect } from 'muster';

const importOrders = capability('import-orders').handle(({ rows }, { log }) => {
  log.info('importing', { rows: rows.length, from: 'postgres://shop:hunter2@db/orders' });
  for (const { id, total } of rows) if (total < 0) log.warn('skipped an order', { id });
});

await using client = await connect();
await agent('ann', [importOrders]).start(client);
const task = await client.submit(importOrders, { rows: [{ id: 7, total: -1 }] });

for await (const { level, message, fields } of client.logs(task, { follow: true })) {
  console.log(level, message, JSON.stringify(fields));
}
