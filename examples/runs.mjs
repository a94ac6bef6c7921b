import { agent, capability, connect } from 'muster';

const check = capability('check').handle(({ of }) => `${of}: passed`);
const report = capability('report').handle(async (_, context) => Object.values(await context.dependencies()).sort());

await using client = await connect();
await agent('ann', [check, report]).start(client);
const dag = await client.run({
  tasks: [
    { key: 'lint', capability: 'check', parameters: { of: 'lint' } },
    { key: 'types', capability: 'check', parameters: { of: 'types' } },
    { key: 'report', capability: 'report', after: ['lint', 'types'] },
  ],
});
console.log(await client.result(`${dag.id}.report`));
