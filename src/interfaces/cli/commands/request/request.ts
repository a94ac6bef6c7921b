// `muster request`: sends a request to an agent and prints its reply. The request is not stored.
import { z } from 'zod';
import { STRATEGIES } from '../../../../core/messaging/requests/rules.js';
import { readAs, readDuration, readInputOnce, readName } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withStartingClient } from '../../runtime/starting.js';

export async function request(output: Output, words: Args, options: Options): Promise<void> {
  const target = readName(words[0] ?? '', 'The target');
  const action = readName(words[1] ?? '', 'The action');
  const timeoutMs = readDuration(text(options, 'timeout') ?? '60s', '--timeout');
  const named = text(options, 'strategy');
  const strategy = named === undefined ? {} : { strategy: readAs(z.enum(STRATEGIES), named, '--strategy') };
  const input = readInputOnce(words[2], text(options, 'input'));
  return withStartingClient(options, async (client) => {
    const reply = await client.request(target, action, input, { timeoutMs, ...strategy });
    output.result(reply ?? null, () =>
      typeof reply === 'string' ? reply : JSON.stringify(reply ?? null, undefined, 2),
    );
  });
}
