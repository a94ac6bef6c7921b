// `muster task stream`: prints the stream of a task or tree until it ends.

import { stateName } from '../../../features/tasks/rules/state-names.js';
import { readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { StreamPrinter } from '../../output/stream-printer.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';

export async function taskStream(
  output: Output,
  [word]: readonly (string | undefined)[],
  options: Options,
): Promise<number> {
  const id = readTaskId(word ?? '');
  const after = text(options, 'after');
  return withClient(async (client) => {
    const printer = new StreamPrinter(output, client.instance.ports.clock, id, after !== undefined);
    try {
      for await (const entry of client.stream(id, { after, tree: options.tree === true })) {
        printer.print(entry);
        if (entry.type !== 'end' || entry.state === 'completed') continue;
        output.note(`${id} ${stateName(entry.state)}${entry.error === undefined ? '' : `: ${entry.error.message}`}`);
        return EXITS.failed.code;
      }
      return EXITS.ok.code;
    } finally {
      printer.finish();
    }
  });
}
