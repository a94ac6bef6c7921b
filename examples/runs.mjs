// A DAG that fans out and in, and in which one task fails. See docs/guides/runs.md.
import { agent, capability, connect } from 'muster';

const bundle = capability('bundle').handle(({ ref }) => ({ ref, files: 12 }));
const check = capability('check').handle(async ({ of }, context) => {
  const { bundle } = await context.dependencies();
  if (of === 'licences') throw Object.assign(new Error('left-pad has none'), { code: 'NO_LICENCE', retryable: false });
  return `${of} of ${bundle.files} files: fine`;
});
const report = capability('report').handle(async (_, context) =>
  Object.values(await context.dependencies()).join('; '),
);

const client = await connect();
const ann = await agent('ann', [bundle, check, report]).start(client);

const run = await client.run({
  tasks: [
    { key: 'bundle', capability: 'bundle', parameters: { ref: 'main' } },
    { key: 'types', capability: 'check', parameters: { of: 'types' }, after: ['bundle'] },
    { key: 'licences', capability: 'check', parameters: { of: 'licences' }, after: ['bundle'] },
    { key: 'report', capability: 'report', after: ['types', 'licences'], onFailure: 'continue' },
  ],
});
console.log(`the report: ${await client.result(`${run.id}.report`)}`);
const { status } = await client.runOutcome(run.id);
const [dead] = await client.tasks({ run: run.id, states: ['dead'] });
console.log(`the run has ${status}: ${dead.key} is dead (${dead.reason}: ${dead.error.code})`);

await ann.stop();
await client.close();
