// Old demo folders are cleaned up without deleting unrelated files.
import { mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { newDemoFolder } from '../../../src/interfaces/cli/fleet/muster-folder.js';

it('keeps the newest five, and unrelated files', () => {
  const path = mkdtempSync(join(tmpdir(), 'muster-demos-'));
  const days = ['01', '02', '03', '04', '05', '06'].map((day) => `2026-01-${day}T09-30-00Z`);
  for (const name of [...days, 'mine']) {
    mkdirSync(join(path, 'demo', name), { recursive: true });
    writeFileSync(join(path, 'demo', name, 'report.md'), '');
  }
  const made = basename(newDemoFolder(path, new Date('2026-01-07T09:30:00Z')));
  expect(readdirSync(join(path, 'demo')).sort()).toEqual([...days.slice(2), made, 'mine'].sort());
});
