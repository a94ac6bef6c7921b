// Runs the README's commands. `muster up` stands in for `npm start`, which start.full.test.ts runs: both start the
// servers and a manager, and write their addresses to .muster/env.json.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { missing } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { root } from '../support/muster-program.js';
import { createProject, Reader, read } from '../support/reader.js';
import { itUnless } from '../support/skip.js';

jest.setTimeout(300_000);

async function readerOf(heading: string): Promise<Reader> {
  const project = await createProject();
  symlinkSync('node_modules/muster/examples', join(project, 'examples'));
  const sections = read(root, 'README.md').split(/^## /m);
  const reader = new Reader(project, sections.find((section) => section.startsWith(heading))!);
  await reader.serve('npx muster up');
  return reader;
}

itUnless(missing('amqp-tools'))('published DAGs run by priority, outlast an outage, and are repaired', async () => {
  const reader = await readerOf('Publish a DAG');
  const agent = await reader.serve();
  const output = await reader.expectOutput(agent.output);
  expect(/(\w+): tests passed/.exec(output)![1]).toBe('payments');

  // A comment gives a part of its command's output.
  for (const line of reader.next().trimEnd().split('\n')) {
    const [command, printed = ''] = line.split('# ');
    await eventually(
      () => reader.run(command),
      (text) => text.includes(printed),
    );
  }
  await eventually(agent.output, (text) => text.match(/pull request opened/g)?.length === 6);
  expect(reader.blocks).toEqual([]);
});

it('a workflow that is killed at its approval repeats no step', async () => {
  const reader = await readerOf('Write a workflow');
  expect(reader.next('js')).toBe(read(root, 'examples/refund.mjs'));
  // Five seconds may not suffice on a busy machine.
  const script = reader.next().replace('sleep 5', 'until npx muster approvals | grep review; do sleep 0.2; done');
  const output = await reader.run(script);
  expect(output.match(/^(Reserved|Paid|Refunded).*/gm)).toEqual(['Reserved $200', 'Paid $200', 'Refunded']);
  expect(reader.blocks).toEqual([]);
});
