// Builds the message of a task from its own chunks, with the translator that serves pages. Pure functions.
import type { ChunkEntry, EndEntry } from '../../../core/data/output/contract.js';
import { SUBTASK } from '../../../core/data/output/markers.js';
import { Assembler } from '../../../integrations/ai/web/assembler.js';
import { messageOf, type UiPart } from '../../../integrations/ai/web/parts.js';
import { UiMessage } from '../../../integrations/ai/web/ui-message.js';

/** `end`: how the task has ended. A tool call that is a subtask gets a part that names it, since it has its own output. */
export function partsOf(task: string, chunks: readonly ChunkEntry[], end: EndEntry['state'] | undefined): UiPart[] {
  const assembler = new Assembler({ findTreeTasks: async () => [] }, task, false);
  const message = new UiMessage(task);
  const translated = chunks.flatMap((chunk) => assembler.add(chunk)).flatMap((chunk) => message.add(chunk));
  const { parts } = messageOf([...translated, ...(end === undefined ? message.flush() : message.close(end))]);
  return [...parts, ...chunks.map(({ data }) => Object(data)).filter(({ type }) => type === SUBTASK)];
}
