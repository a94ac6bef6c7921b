// A 5 MB result passes through the blob store.
import { agent, capability, connect } from 'muster';

const transcribe = capability('transcribe').handle(() => 'word '.repeat(1_000_000));

await using client = await connect();
await agent('ann', [transcribe]).start(client);
const task = await client.submit('transcribe');
console.log(`${(await client.result(task)).length} characters`);
const [listed] = await client.tasks({ run: task.id });
console.log(`listed as ${listed.result_blob.size} bytes`);
