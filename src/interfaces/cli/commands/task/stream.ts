// `muster task stream`: prints the stream of a task or tree until it ends.

import type { Client } from '../../../../app/client/client.js';
import { readStream } from '../../../../core/data/output/stream.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { readTaskId } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { StreamPrinter } from '../../output/stream-printer.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';

export async function taskStream(output: Output, [word]: Args, options: Options): Promise<number> {
  const id = readTaskId(word ?? '');
  const after = text(options, 'after');
  return withClient(async (client) => {
    const printer = new StreamPrinter(output, client.instance.ports.clock, id, after !== undefined);
    const stop = new AbortController();
    const hint =
      options.tree === true || output.json
        ? undefined
        : hasOutputBelow(client, id, stop.signal).then((has) => {
            if (has) printer.note(`[its descendants have output: 'muster task stream ${id} --tree' includes it]`);
          });
    try {
      for await (const entry of client.stream(id, { after, tree: options.tree === true })) {
        printer.print(entry);
        if (entry.type === 'end') await hint;
        if (entry.type !== 'end' || entry.state === 'completed') continue;
        output.note(`${id} ${stateName(entry.state)}${entry.error === undefined ? '' : `: ${entry.error.message}`}`);
        return EXITS.failed.code;
      }
      return EXITS.ok.code;
    } finally {
      stop.abort();
      printer.finish();
    }
  });
}

/** Resolves at the first chunk of a descendant, or when the task ends. */
async function hasOutputBelow({ instance }: Client, given: string, signal: AbortSignal): Promise<boolean> {
  try {
    const id = (await instance.ports.tasks.survivorOf(given)) ?? given;
    for await (const entry of readStream(instance, id, { tree: true, endsWithTask: true, signal }))
      if (entry.type === 'chunk' && entry.task !== id) return true;
  } catch {
    // Only a hint depends on this read. The read of the task's own stream reports any failure that affects it.
  }
  return false;
}
