// Runs the README's commands that publish a task to the exchange and replay its dead letter.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { Foreign, missing } from '../protocol/foreign.js';
import { eventually } from '../support/eventually.js';
import { root } from '../support/muster-program.js';
import { createProject, Reader, read } from '../support/reader.js';
import { itUnless } from '../support/skip.js';

const section = /\n## Publish a task.*?\n## /s.exec(read(root, 'README.md'))![0];

itUnless(missing('amqp-tools'))('publishes a task, and replays its dead letter', async () => {
  const foreign = await Foreign.open();
  try {
    const project = await createProject();
    symlinkSync('node_modules/muster/examples', join(project, 'examples'));
    const reader = new Reader(project, section.replaceAll('-e muster.task', `-e ${foreign.prefix}.task`));
    const settings = Object.entries(foreign.settings)
      .map(([name, value]) => `export ${name}='${value}'\n`)
      .join('');

    const agent = await reader.serve(settings + reader.next());
    await reader.run(settings + reader.next());
    // A comment gives a part of its command's output.
    for (const line of reader.next().trimEnd().split('\n')) {
      const [command, printed = ''] = line.split('# ');
      await eventually(
        () => reader.run(settings + command),
        (output) => output.includes(printed),
      );
    }
    await agent.interrupt();
    expect(await foreign.client.task('hello-2')).toMatchObject({ status: 'completed', result: 'Hello, Ann!' });
    expect(reader.blocks).toEqual([]);
  } finally {
    await foreign.close();
  }
});
