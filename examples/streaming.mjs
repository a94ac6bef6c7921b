import { agent, applyEntries, capability, connect } from 'muster';

const narrate = capability('narrate').handle(async (_, context) => {
  for (const text of ['Once upon a time ', 'there was a queue.']) await context.emit(text);
});

await using client = await connect();
await agent('ann', narrate).start(client);
let chunks = [];
for await (const entry of client.stream(await client.submit('narrate'))) chunks = applyEntries([entry], chunks);
console.log(chunks.map(({ data }) => data).join(''));
