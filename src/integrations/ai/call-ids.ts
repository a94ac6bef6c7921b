// Some providers number their tool calls from zero in every response. A tool that puts `toolCallId` into the key of a
// step would take a later call for the first, so it receives an id that is unique in its task.
import { propertyOf } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import type { Steps } from '../../core/adapter/index.js';
import { type Answer, type ModelRequest, toolCallsIn } from './protocol.js';

export class CallIds {
  readonly #steps: Steps;
  #used: Set<string> | undefined;

  constructor(steps: Steps) {
    this.#steps = steps;
  }

  /** Call for a new answer. Returns the ids that other answers have used. Its step records them, so no replay differs. */
  claim({ content }: Answer): string[] {
    const ids = toolCallsIn(content).map(({ toolCallId }) => toolCallId);
    if (ids.length === 0) return [];
    this.#used ??= this.#recorded();
    const used = this.#used;
    const reused = ids.filter((id) => used.has(id));
    for (const id of ids) used.add(id);
    return reused;
  }

  #recorded(): Set<string> {
    const progress = this.#steps.progress();
    const answers = [...progress.steps.values()].flatMap(({ name, output }) =>
      progress.roleOf(name) === 'model' ? ((propertyOf(output, 'answer') as Answer | undefined) ?? []) : [],
    );
    return new Set(answers.flatMap(({ content }) => toolCallsIn(content ?? []).map(({ toolCallId }) => toolCallId)));
  }
}

export const uniqueCallId = (id: string, position: string): string => `${id}_${digestOf(position).slice(0, 8)}`;

/** Returns the answer itself if no id has been used before. A provider's own result refers to the provider's id. */
export function withUniqueIds(
  answer: Answer,
  reused: readonly string[],
  request: ModelRequest,
  position: string,
): Answer {
  const earlier = request.prompt.flatMap(({ content }) => (Array.isArray(content) ? toolCallsIn(content) : []));
  const used = new Set([...reused, ...earlier.map(({ toolCallId }) => toolCallId)]);
  const calls = new Set<unknown>(toolCallsIn(answer.content).filter(({ toolCallId }) => used.has(toolCallId)));
  if (calls.size === 0) return answer;
  const content = answer.content.map((part) =>
    calls.has(part) ? { ...part, toolCallId: uniqueCallId(String(part.toolCallId), position) } : part,
  );
  return { ...answer, content };
}
