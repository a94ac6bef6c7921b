// A handler learns from the refusal of an earlier task.
import { setTimeout } from 'node:timers/promises';
import { agent, capability, connect, describeOutcomes } from 'muster';

const announce = capability('announce').handle(async ({ draft }, context) => {
  // Add this block to the prompt of your model.
  const lessons = describeOutcomes(await context.recentOutcomes({ limit: 5, comments: true }));
  if (draft) await context.approval('send', { question: `Send "${draft}"?` });
  return lessons;
});

await using client = await connect();
await agent('ann', announce).start(client);
const first = await client.submit('announce', { draft: 'BUY NOW' });
while (!(await client.refuse(first, { reason: 'Do not shout.' }))) await setTimeout(50);
const lessons = await client.result(await client.submit('announce', {}));
console.log(lessons.slice(lessons.indexOf('<')));
