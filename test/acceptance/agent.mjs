// An agent whose handlers call the test's backend, which decides when and how each attempt ends.
import { agent, capability } from 'muster';

const { id, capabilities, concurrency, backend } = JSON.parse(process.env.ACCEPTANCE_AGENT);

async function callBackend(context) {
  const response = await fetch(`${backend}/${id}/${context.id}`);
  if (!response.ok) throw new Error(`The backend responded with ${response.status}`);
  return { task: context.id, after: await context.dependencies() };
}

const retry = { max_attempts: 100, base_ms: 100, cap_ms: 200 };
const breaker = { volume: 3, openMs: 500, maxOpenMs: 1000 };
const offers = capabilities.map((name) =>
  capability(name, { retry, breaker: name === 'charge' && breaker }).handle((_, context) => callBackend(context)),
);

await agent(id, offers, { concurrency }).start();
process.stdout.write(`${id} is running\n`);
