// What `muster agent run --watch` watches as subfolders are created and removed.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { watchSources } from '../../../src/interfaces/cli/commands/agent/watch-sources.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-watch-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

it('detects changes in a folder that was removed and recreated', async () => {
  const file = join(folder, 'out', 'deep', 'agent.js');
  const make = () => mkdirSync(join(folder, 'out', 'deep'), { recursive: true });
  make();
  writeFileSync(join(folder, 'out', 'deep', 'notes'), '');
  let hear: (file: string) => void = () => undefined;
  const next = (): Promise<string> =>
    new Promise((resolve) => {
      hear = resolve;
    });
  const stop = watchSources(folder, (changed) => hear(changed));
  for (let i = 0; i < 2; i++) {
    rmSync(join(folder, 'out'), { recursive: true });
    // Once a later change is detected, the removal has been too.
    let heard = next();
    writeFileSync(join(folder, 'mark.js'), '');
    expect(await heard).toBe(join(folder, 'mark.js'));
    heard = next();
    make();
    writeFileSync(file, String(i));
    expect(await heard).toBe(file);
  }
  stop();
});
