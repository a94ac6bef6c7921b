// Three agents investigate a slow checkout together.
import { agent, capability, connect } from 'muster';

let queries = 0;
const metrics = { 'errors by route': '502 on /pay', 'latency by route': '/pay takes 9 s', 'deploys today': 'none' };
const query = async (question) => {
  queries += 1;
  return metrics[question];
};

const investigate = capability('investigate').handle(async ({ id }, context) => {
  const session = await context.client.sessions.join(id);
  for (const question of Object.keys(metrics)) {
    if (!(await session.claim(question))) continue;
    const evidence = [{ source: 'metrics', query: question }];
    const content = await query(question);
    await session.post({ category: 'observation', content, confidence: 0.9, evidence, answers: question });
  }
});

await using client = await connect();
const names = ['ann', 'bob', 'cid'];
const agents = await Promise.all(names.map((name) => agent(name, investigate).start(client)));
const session = await client.sessions.start('checkout-slow', { context: { service: 'checkout' } });
const tasks = names.map((name) => client.submit(investigate, { id: session.id }, { assignedTo: name }));
await Promise.all(tasks.map(async (task) => client.result(await task)));
console.log(`${queries} queries by ${agents.length} agents`);

const { findings, next } = await session.findings();
console.log(findings.map(({ content }) => content).sort());

const guess = await session.post({ category: 'hypothesis', content: 'an index is missing', confidence: 0.5 });
const evidence = [{ source: 'database', query: 'explain select ...', result: 'sequential scan' }];
await session.validate(guess, { holds: true, content: 'payments has no index', confidence: 1, evidence });
for (const { id, category, status } of (await session.findings({ after: next })).findings)
  console.log(id, category, status ?? '');

await session.update((context) => ({ ...context, suspect: 'database' }));
const { context, confidence } = await session.read();
console.log(context, confidence.toFixed(2));

const action = await session.propose({ type: 'modify', target: 'database', parameters: { index: 'payments' } });
console.log(action.status);
await session.approve(action.id); // normally a person runs: muster session approve checkout-slow 1
console.log((await session.finish(action.id, { result: 'created' })).status);

await session.complete({ outcome: 'payments had no index', right: [...findings.map(({ id }) => id), guess] });
const { state, outcome } = await session.read();
console.log(`${state}: ${outcome}`);
