import { agent, capability, connect } from 'muster';

const measure = capability('measure').handle(({ file }) => file.length);
const publish = capability('publish').handle(async ({ file }, context) => {
  const size = await context.subtask('size', 'measure', { file });
  await context.sleep('last chance', 1500);
  return `published ${size} bytes`;
});

await using client = await connect();
await agent('worker', [measure, publish], { concurrency: 1 }).start(client);
console.log(await client.result(await client.submit('publish', { file: 'index.md' })));
