// An agent for workspace.full.test.ts. In the first attempt, it kills itself in the middle of a step.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { agent, connect, workflow } from 'muster';

const edit = workflow('edit', async ({ bytes }, flow) => {
  const { workspace, attempt } = flow.context;
  await flow.step('write', () => {
    writeFileSync(`${workspace}/log`, 'one');
    writeFileSync(`${workspace}/data`, 'x'.repeat(bytes));
  });
  await flow.step('append', () => {
    appendFileSync(`${workspace}/log`, ' two');
    if (attempt === 1) process.kill(process.pid, 'SIGKILL');
  });
  return [readFileSync(`${workspace}/log`, 'utf8'), readFileSync(`${workspace}/data`).length];
});

const settings = JSON.parse(process.argv[2]);
process.on('disconnect', () => process.exit());
await agent('editor', edit).start(await connect({ settings }));
