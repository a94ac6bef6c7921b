// The context that the `undo` of one step gets. All `undo` functions of a workflow run in one task, but each has its
// own keys: in a loop, they all call `subtask('refund', ...)`.

import { markHandled } from '../../../base/async/mark-handled.js';
import { NotSupported } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Attempt } from '../../worker/attempt/attempt.js';
import type { Context } from '../../worker/attempt/context.js';
import { checkedKey, shortKey, withStep } from '../engine/context-steps.js';
import { snapshotOf } from '../engine/snapshot.js';
import type { SubtaskOptions } from '../engine/step-options.js';

const KEYED: readonly unknown[] = ['once', 'subtask', 'subtasks', 'sleep'] satisfies (keyof Context)[];
/** The task is not suspended while it undoes a step, so a wait for a person would keep it in memory. */
const ANSWERED: readonly unknown[] = ['approval', 'decision', 'askCaller', 'handOff'] satisfies (keyof Context)[];

/** `beforeStep` is called before each call that is a step of the compensation task. */
export function undoContext(attempt: Attempt, step: string, beforeStep: () => Promise<void>): Context {
  const scoped = async (key: string): Promise<string> => {
    await beforeStep();
    // The first step to use keys has them unchanged. A version before 0.2 may have begun to undo it with those.
    const first = await attempt.steps.with(({ steps }) => steps.shared('first undo with keys', async () => step));
    return first === step ? key : shortKey(`${digestOf(step)}/${key}`);
  };
  return new Proxy(attempt, {
    get(target, name) {
      if (ANSWERED.includes(name))
        return () =>
          Promise.reject(NotSupported(`'undo' cannot wait for a person`, 'Submit a task that waits instead'));
      const member = Reflect.get(target, name, target);
      if (!KEYED.includes(name)) return typeof member === 'function' ? member.bind(target) : member;
      const call = async (key: string, ...rest: unknown[]): Promise<unknown> => {
        const given = snapshotOf(rest) as unknown[];
        // The step of the task is the key that the code gave, not the scoped one.
        if (name === 'subtask' || name === 'subtasks') given[2] = withStep(given[2] as SubtaskOptions | undefined, key);
        return member(await scoped(name === 'once' ? key : checkedKey(key)), ...given);
      };
      return (key: string, ...rest: unknown[]) => markHandled(call(key, ...rest));
    },
  });
}
