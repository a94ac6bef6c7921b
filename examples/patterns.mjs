// Runs the pattern in review-loop.yaml.
import { readFileSync } from 'node:fs';
import { load } from 'js-yaml';
import { agent, capability, connect, patterns } from 'muster';

const write = capability('write').handle(({ topic, remarks }) => (remarks ? `${topic}, with an example` : topic));
const review = capability('review').handle(({ text }) =>
  text.includes('example') ? { approved: true } : { approved: false, remarks: 'an example is missing' },
);
const release = capability('release').handle(({ text }) => `released: ${text}`);

await using client = await connect();
await agent('ops', [write, review, release, patterns()]).start(client);
const pattern = load(readFileSync(new URL('review-loop.yaml', import.meta.url), 'utf8'));
const task = await client.submit('run-pattern', { pattern, input: { topic: 'Locks' } });
console.log(await client.result(task));
for (const { name } of await client.workflows.steps(task)) console.log(`- ${name}`);
