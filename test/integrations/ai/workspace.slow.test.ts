// The files that tools write, after compensation. On the real clock, since files are saved with real I/O.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateText, stepCountIs } from 'ai';
import { NonRetryableError } from 'muster';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { useFleet } from './fleet.js';
import { scripted, toolOf } from './scripted.js';

const fleet = useFleet();

it('edits the file of a repeated step again, and repeats no other tool', async () => {
  let [seats, mails] = [0, 0];
  const model = scripted(({ results }) => (results.length < 2 ? [[['stamp', 'mail'][results.length]!, {}]] : 'done'));
  const { id } = await fleet.run(async (ai, flow) => {
    const file = join(flow.context.workspace, 'ticket');
    await flow.step('book', () => writeFileSync(file, `seat ${++seats}`), { undo() {} });
    const tools = ai.tools({ stamp: toolOf(() => appendFileSync(file, ', stamped')), mail: toolOf(() => ++mails) });
    await generateText({ model: ai.model(model), tools, stopWhen: stepCountIs(5), prompt: 'go' });
    if (seats === 1) throw new NonRetryableError('declined');
    return readFileSync(file, 'utf8');
  });
  await fleet.client.result(`${id}.undo-1`);
  await (await DeadLetters.of(fleet.client.instance)).replay({ filter: { task: id } });
  expect([await fleet.client.result(id), mails]).toEqual(['seat 2, stamped', 1]);
});
