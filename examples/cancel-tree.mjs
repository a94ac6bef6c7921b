// Cancels a workflow together with the tasks that it submitted.
import { agent, capability, connect, workflow } from 'muster';

await using client = await connect();
let onStarted;
const started = new Promise((resolve) => {
  onStarted = resolve;
});

const summarize = capability('summarize').handle(async (_, { signal }) => {
  onStarted();
  // A real handler passes the signal to its model call.
  await new Promise((resolve) => signal.addEventListener('abort', resolve));
  console.log('summarize was aborted');
});
const research = workflow('research', async (_, flow) => {
  await flow.step('reserve', () => 'seat 7', { undo: (seat) => console.log(`released ${seat}`) });
  return flow.task('summary', summarize, {});
});
await agent('worker', [research, summarize]).start(client);

const task = await client.submit(research, {});
await started;
const { descendants } = await client.cancel(task);
await client.outcome(`${task.id}.undo-1`);
console.log(`descendants cancelled: ${descendants}`);
