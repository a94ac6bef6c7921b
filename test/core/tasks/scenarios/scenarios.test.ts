// Runs every *.txt scenario in this folder on the task store and compares the traces. MUSTER_GOLDEN=record rewrites the
// traces; review them before committing.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { embeddedTasks } from '../../../support/task-model.js';
import { Play } from './play.js';

const recording = process.env.MUSTER_GOLDEN === 'record';

it.each(readdirSync(__dirname).filter((file) => file.endsWith('.txt')))('%s', async (file) => {
  const path = join(__dirname, file);
  const written = readFileSync(path, 'utf8');
  const played = await replay(written);
  if (recording) writeFileSync(path, played);
  else expect(played).toBe(written);
});

/** Longer commands have their trace below them. */
const LONG = 36;

/** The same text with the store's current traces. */
async function replay(text: string): Promise<string> {
  const play = new Play(await embeddedTasks());
  const traced = async (line: string): Promise<string> => {
    const command = line.split('->')[0]!.trim();
    const trace = `-> ${await play.line(command)}`;
    return command.length > LONG ? `${command}\n${' '.repeat(LONG)} ${trace}` : `${command.padEnd(LONG)} ${trace}`;
  };
  const lines: string[] = [];
  for (const line of text.split('\n').filter((each) => !/^\s+->/.test(each)))
    lines.push(line === '' || line.startsWith('#') ? line : await traced(line));
  return lines.join('\n');
}
