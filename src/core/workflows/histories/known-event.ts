// A workflow takes only the first event of each name. A caller of send() learns that from its result. A relay has no
// caller, so it must tell a repeat from an event whose data would be lost.
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import type { CoreInstance } from '../../instance.js';
import type { MessageEntry } from './history.js';
import { readProgress } from './read-progress.js';

/** For a message that the workflow has not accepted as new. Rejects with INVALID_INPUT unless it is a repeat. */
export async function requireRepeat(
  { ports, values }: CoreInstance,
  id: string,
  { to, topic, data = null }: Pick<MessageEntry, 'to' | 'topic' | 'data'>,
): Promise<void> {
  const history = to === 'event' ? await ports.workflows.find(id) : undefined;
  const known = history && (await readProgress(ports.workflows, history)).messages.events.get(topic);
  if (known !== undefined && digestOf((await values.load(known)).data) !== digestOf(data))
    throw InvalidInput(
      'The event',
      `workflow '${id}' already has an event '${topic}' with other data; use an inbox for several`,
    );
}
