// A handler streams a file to the blob store.
import { agent, capability, connect } from 'muster';

async function* rows(count) {
  for (let n = 1; n <= count; n++) yield `${n},${n * n}\n`;
}
const squares = capability('squares').handle(async ({ count }, context) => ({
  file: await context.artifact('squares.csv', rows(count), { type: 'text/csv' }),
}));

await using client = await connect();
await agent('ann', [squares]).start(client);
const { file } = await client.result(await client.submit('squares', { count: 3 }));
console.log(file.name, file.size);
console.log(String(await client.artifacts.bytes(file)).trim());
