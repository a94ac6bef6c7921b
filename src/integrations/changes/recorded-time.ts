// Puts the recorded time into a request that states the present time, so that a rehearsal recognizes unchanged code.
// The digest of the whole request then decides, so any other change still makes the call live.

import { systemClock } from '../../base/time/clock.js';
import { changedReadings, replaceReadings } from '../../base/time/readings.js';
import type { StepEntry } from '../../core/adapter/history.js';
import type { AiRole } from '../../core/adapter/index.js';
import { digestsOf } from '../ai/identity.js';
import { messagesIn } from '../ai/past.js';
import type { Message, Model, ModelRequest } from '../ai/protocol.js';
import { newMessages } from '../ai/transcript.js';

export class RecordedTime {
  /** By present reading. Later rounds repeat the first messages, which their steps do not record. */
  readonly #recorded = new Map<string, string>();

  /** The digest that the request would have had at the time of `entry`. */
  digest(call: NonNullable<AiRole['call']>, entry: StepEntry | undefined): string {
    const request = call.request as ModelRequest;
    const times = { before: (entry?.at ?? 0) - (entry?.ms ?? 0), after: systemClock.now(), atAnyDistance: true };
    for (const { role, text } of newMessages(request.prompt, true))
      for (const earlier of messagesIn(entry).filter((message) => message.role === role))
        for (const [before, after] of changedReadings(earlier.text, text, times) ?? [])
          this.#recorded.set(after, before);
    const prompt = request.prompt.map((message) => this.#restore(message));
    return digestsOf({ ...request, prompt }, call.models as Model[]).request;
  }

  #restore(message: Message): Message {
    const { content } = message;
    const restore = (text: string): string => replaceReadings(text, this.#recorded);
    if (typeof content === 'string') return { ...message, content: restore(content) };
    return {
      ...message,
      content: content.map((part) => (typeof part.text === 'string' ? { ...part, text: restore(part.text) } : part)),
    };
  }
}
