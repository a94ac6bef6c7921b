// Warns after a submission if no agent offers its capability. With a misspelt name, the task would wait forever.
import type { Client } from '../../../app/client/client.js';
import { unofferedOf } from '../../../core/queue/deliver/rules/unoffered.js';
import { unofferedText } from '../../../core/queue/task/events.js';
import { type Output, paintErr } from './output.js';

/** `next`: specific advice, by capability, on starting an agent that offers it. */
export async function warnIfNoAgent(
  output: Output,
  client: Client,
  capabilities: Iterable<string>,
  next: Readonly<Record<string, string>> = {},
): Promise<void> {
  // The submission has already succeeded, so ignore errors.
  const agents = await client.instance.ports.agents.all().catch(() => undefined);
  if (agents === undefined) return;
  for (const unoffered of unofferedOf(capabilities, agents))
    output.note(`${paintErr.yellow('note')}: ${unofferedText({ ...unoffered, next: next[unoffered.capability] })}`);
}

/** Warns about agents that tasks are assigned to by name, and that are not registered. */
export async function warnIfAbsent(output: Output, client: Client, ids: readonly string[]): Promise<void> {
  const agents = ids.length === 0 ? undefined : await client.instance.ports.agents.all().catch(() => undefined);
  if (agents === undefined) return;
  const present = new Set(agents.map(({ agent_id }) => agent_id));
  for (const id of new Set(ids.filter((each) => !present.has(each))))
    output.note(
      `${paintErr.yellow('note')}: agent '${id}' is not running, so its tasks wait. Next: start it, or check its id with 'muster agent list'`,
    );
}
