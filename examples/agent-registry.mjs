import { agent, capability, connect } from 'muster';

const transcribe = capability('transcribe').handle((_, context) => `transcribed by ${context.agent}`);

await using client = await connect();
await agent('paris', transcribe, { concurrency: 8, tags: ['eu'] }).start(client);
await agent('oslo', transcribe, { concurrency: 2, tags: ['eu', 'gpu'] }).start(client);
console.log(`${(await client.agents({ capabilities: ['transcribe'], tags: ['eu'] })).length} agents in the EU`);

const task = await client.submit('transcribe', {}, { requires: ['gpu'], route: 'least-connections' });
console.log(await client.result(task));
