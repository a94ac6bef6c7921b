import { connect, topic } from 'muster';
import { z } from 'zod';

const orderPaid = topic('order.paid', { data: z.object({ order: z.int() }) });
const received = Promise.withResolvers();

await using client = await connect();
await client.subscribe(orderPaid, (event) => received.resolve(event.data), { durable: 'billing' });
await client.publish(orderPaid, { order: 1 });
console.log(await received.promise);
