import { agent, capability, connect, workflow } from 'muster';

const summarize = capability('summarize').handle(({ source }) => `summary of ${source}`);
const research = workflow('research', async ({ sources }, flow) => {
  for (const source of sources) await flow.task(`read the ${source}`, summarize, { source });
});

await using client = await connect();
await agent('ann', [research, summarize]).start(client);
const task = await client.submit(research, { sources: ['wiki', 'archive'] }, { labels: { customer: 'Acme' } });
await client.result(task);
for (const { depth, name, status } of (await client.tree(task)).nodes) console.log(depth, name, status);
for (const { labels } of await client.tasks({ parent: task.id })) console.log(labels.customer);
