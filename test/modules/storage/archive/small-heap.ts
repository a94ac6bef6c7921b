// Archives a run, reads it and restores it, in a process whose heap is smaller than the run. Prints what it saw as JSON.
import { hash } from 'node:crypto';
import { connect } from '../../../../src/app/client/connect.js';

async function main(run: string): Promise<void> {
  const client = await connect();
  const [archive] = client.instance.ports.archives!;
  while (await archive!.watchEnds(600_000, 0));
  while (!(await archive!.checkMarks()));
  const { trees, skipped } = await archive!.moveDue(0);
  const ids = [`${run}.t0`, `${run}.t39`];
  const results = await Promise.all(ids.map(async (id) => hash('sha1', String(await client.result(id)))));
  await archive!.restore(run);
  process.stdout.write(JSON.stringify({ trees, skipped, results }));
  await client.close();
}

void main(process.argv[2]!);
