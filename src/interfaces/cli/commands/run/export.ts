// `muster run export`: prints a run as one HTML file.
import { runFile } from '../../../api/run-file.js';
import { type Output, write } from '../../output/output.js';
import type { Args } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';

export function runExport(output: Output, [run = '']: Args): Promise<void> {
  return withStores(async (stores) => {
    const html = await runFile(stores, run);
    if (output.json) output.result({ run, html }, () => html);
    else write(1, html);
  });
}
