// Ways to plant a bug in a simulation.
import { withFields } from '../../src/base/redis/script-text.js';
import type { NewTask } from '../../src/core/queue/submit/store.js';
import type { TaskStore } from '../../src/core/stores.js';
import type { Tampering } from '../../src/interfaces/testing/simulation/simulate.js';

/**
 * Replaces Lua text, written as in the source files, in the script of this name, or with '*' in every script that
 * includes it. Throws when a named script lacks the text.
 */
export function inLua(script: string, ...edits: readonly (readonly [from: string, to: string])[]): Tampering {
  const expanded = edits.map((edit) => edit.map((text) => withFields(text, script)) as [string, string]);
  return {
    scripts(source, path) {
      if (script !== '*' && !path.endsWith(`/${script}`)) return source;
      return expanded.reduce((text, [from, to]) => {
        if (script !== '*' && !text.includes(from)) throw new Error(`${path}.lua does not contain: ${from}`);
        return text.replaceAll(from, () => to);
      }, source);
    },
  };
}

/** Replaces methods of the task store in every process. */
export const inTaskStore = (change: (tasks: TaskStore) => Partial<TaskStore>): Tampering => ({
  ports: (ports) => ({ ...ports, tasks: { ...ports.tasks, ...change(ports.tasks) } }),
});

/** Changes every standalone task on its way to the store. */
export const inSubmissions = (change: Partial<NewTask>): Tampering =>
  inTaskStore((tasks) => ({ submit: (task, ...rest) => tasks.submit({ ...task, ...change }, ...rest) }));
