// A webhook is notified that a deployment waits for approval.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { connect, serve } from 'muster';

const receiver = createServer().listen(0, '127.0.0.1');
await once(receiver, 'listening');
// Managers read the URL from their environment.
process.env.MUSTER_SECRET_OPS_URL = `http://127.0.0.1:${receiver.address().port}/`;
const manager = await serve({ metricsPort: 0 });

const client = await connect();
await client.notifications.set({
  name: 'ops',
  on: ['approval.requested', 'task.dead'],
  url_env: 'MUSTER_SECRET_OPS_URL',
});
const task = await client.submit('deploy', { version: '1.4.2' }, { requiresApproval: true });

const [request, response] = await once(receiver, 'request');
const { type, data } = await json(request);
response.end();
console.log(`${type}: ${data.summary} (${data.items[0].capability})`);

// A delivery is a task too, which ends when the manager has read the response.
const [delivery] = await client.tasks({ capability: 'muster-notify' });
await client.result(delivery.id);

await client.cancel(task);
await client.notifications.remove('ops');
await client.close();
await manager.stop();
receiver.close();
