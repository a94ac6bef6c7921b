// The commands with which a test runner in another language controls served worlds. Each line of the input is one
// command, and gets one line of JSON in response. They are not HTTP routes, so only the parent process can send them.

import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import { validate } from '../../../base/validation/validate.js';
import { fileRecords } from '../../../core/workflows/histories/file-records.js';
import { checkText } from '../../../integrations/changes/check-text.js';
import { checkRemote, offeredVersions } from './served-check.js';
import { type ServedWorld, serveWorld } from './served-world.js';

/** Increases with every incompatible change of the commands. */
const PROTOCOL = 1;

const command = z.discriminatedUnion('do', [
  z.strictObject({ do: z.literal('open') }),
  z.strictObject({ do: z.literal('close') }),
  z.strictObject({ do: z.literal('settle'), patience_ms: z.number().min(0) }),
  z.strictObject({ do: z.literal('skip'), ms: z.int().min(0) }),
  z.strictObject({ do: z.literal('fake'), capability: z.string(), agent: z.string() }),
  z.strictObject({ do: z.literal('crash'), task: z.string() }),
  z.strictObject({ do: z.literal('crash_after'), step: z.string() }),
  z.strictObject({ do: z.literal('check'), export: z.string(), workflows: offeredVersions }),
]);

export interface ControlDeps {
  readonly lines: AsyncIterable<string>;
  readonly respond: (response: object) => void;
  readonly onFailure: (message: string) => void;
}

/** Resolves at the end of the input. */
export async function controlWorlds({ lines, respond, onFailure }: ControlDeps): Promise<void> {
  let world: ServedWorld | undefined;
  const input = lines[Symbol.asyncIterator]();
  /** Before its response, a check sends a line for each change of its sandbox, and the runner confirms it. */
  const offer = async (sandbox: object | null): Promise<void> => {
    respond({ sandbox });
    if ((await input.next()).value !== '{}') throw InvalidInput('The check', 'the test runner has abandoned it');
  };
  const perform = async (asked: z.output<typeof command>): Promise<unknown> => {
    if (asked.do === 'open') {
      await world?.close();
      world = await serveWorld(onFailure);
      return world.url;
    }
    if (asked.do === 'check') {
      const report = await checkRemote({ versions: asked.workflows, offer }, fileRecords(asked.export));
      return { ...report, text: checkText(report) };
    }
    if (world === undefined) throw InvalidInput('The command', "no world is open; send 'open' first");
    switch (asked.do) {
      case 'close':
        return world.close().finally(() => {
          world = undefined;
        });
      case 'settle':
        return world.time.settle(asked.patience_ms);
      case 'skip':
        return world.time.skip(asked.ms);
      case 'fake':
        return world.fake(asked.capability, asked.agent);
      case 'crash':
        return world.crash(asked.task);
      case 'crash_after':
        return world.crashAfter(asked.step);
    }
  };
  respond({ muster_test_server: PROTOCOL });
  for await (const line of { [Symbol.asyncIterator]: () => input }) {
    try {
      respond({ result: await perform(validate(command, JSON.parse(line), 'The command')) });
    } catch (error) {
      respond({ error: errorRecord(error) });
    }
  }
}
