// Delivers events to agents of the first release, which read format 1.

import type { CoreInstance } from '../../../instance.js';
import { EVENT } from '../../../queue/tasks/rules/reserved-keys.js';
import { readProgress } from '../read-progress.js';

/**
 * Copies an event from the history to where format 1 reads it. An agent that registers no format may instead read format
 * 2, and then prefers the copy, which has neither a time nor an untrusted mark. So the copy is omitted if that matters.
 */
export async function copyForFormat1({ ports }: CoreInstance, id: string, name: string): Promise<void> {
  const history = await ports.workflows.find(id);
  if (history === undefined) return;
  const { messages, waits } = await readProgress(ports.workflows, history);
  const event = messages.events.get(name);
  // Format 1 cannot read a value in the blob store.
  if (event?.data === undefined) return;
  const isLate = event.at > (waits.get(name)?.until ?? event.at);
  if (isLate || event.untrusted !== undefined) return;
  await ports.formats.copyEvent(id, `${EVENT}:${name}`, JSON.stringify(event.data));
}
