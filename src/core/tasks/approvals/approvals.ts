// Approves or refuses what a task waits for, and records the decision in the journal and the history.

import { Forbidden } from '../../../base/errors/http-errors.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { splitTaskId } from '../../../base/names.js';
import { type Decider, type Decision, recordable } from '../../journal/decisions.js';
import { roundOfApproval } from '../../policies/budgets/rules.js';
import { applyAnswer } from '../../policies/budgets/tasks/answer.js';
import { DecisionNotSaved, TaskNotFound } from '../../queue/task/errors.js';
import { APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import type { ApprovalAnswer } from '../../queue/task/store-types.js';
import { UNTRUSTED_APPROVAL } from '../../queue/task/untrusted/rules.js';
import type { TaskCommands, TaskCommandsDeps } from '../commands.js';
import { approvalAmbiguous, approveCommand } from './command.js';
import { checkApprovalData } from './data.js';
import { decisionAbout } from './decision.js';

/** The person who decides an approval. `key` selects an approval that a handler is waiting for. */
export interface Approver extends Decider, Pick<ApprovalAnswer, 'key' | 'question' | 'risk' | 'isByAgent'> {
  /** Further details for the journal. */
  readonly details?: Decision['details'];
}

export class TaskApprovals {
  readonly #deps: TaskCommandsDeps;
  readonly #commands: Pick<TaskCommands, 'release' | 'dispatchReleased'>;

  constructor(deps: TaskCommandsDeps, commands: Pick<TaskCommands, 'release' | 'dispatchReleased'>) {
    this.#deps = deps;
    this.#commands = commands;
  }

  /** Returns false if the task is not waiting for this approval. */
  async approve(id: string, given: Approver & Pick<ApprovalAnswer, 'note' | 'data'>): Promise<boolean> {
    const { by, note } = given;
    await checkApprovalData(this.#deps.tasks, id, given, this.#deps.limits.maxPayload);
    if (given.data !== undefined) await this.#deps.blobs.keepFor(id, JSON.stringify(given.data));
    return this.#answerApproval(id, given, (about) =>
      this.#deps.emitter.emit('task.approved', { ...about, by, ...(note === undefined ? {} : { note }) }),
    );
  }

  /**
   * Refuses an approval. A task that needs it in order to start is cancelled; a handler that waits for it resumes.
   * Returns false if the task is not waiting for this approval.
   */
  async refuse(id: string, { reason, ...approver }: Approver & { readonly reason: string }): Promise<boolean> {
    const { tasks, emitter } = this.#deps;
    const { key, by, question } = approver;
    const refusal = { ...approver, refuse: true, note: reason };
    if (await this.#answerApproval(id, refusal, (about) => emitter.emit('task.refused', { ...about, by, reason })))
      return true;
    if (question !== undefined) return false;
    if ((key ?? APPROVAL) !== APPROVAL) return false;
    const note = `${approver.byLabel ?? by} refused it: ${reason}`;
    const decision = await this.#decision(id, refusal);
    const ended = await tasks.cancel(id, {
      state: 'cancelled',
      reason: 'refused',
      note,
      onlyUnapproved: true,
      decision,
    });
    if (ended.outcome !== 'cancelled') return false;
    const about = { task: id, capability: ended.capability ?? '' };
    emitter.emit('task.refused', { ...about, by, reason });
    emitter.emit('task.cancelled', { ...about, reason: 'refused' }, { isAnnounced: ended.released.isAnnounced });
    await Promise.all([
      this.#deps.history.end(id),
      this.#commands.dispatchReleased(ended.released),
      this.#deps.journal.flush(),
    ]);
    return true;
  }

  #decision(id: string, { refuse, note, data, details, ...decider }: Approver & ApprovalAnswer): Promise<Decision> {
    return decisionAbout(this.#deps, id, {
      ...decider,
      action: refuse === true ? 'task.refuse' : 'task.approve',
      object: id,
      reason: note,
      details: { ...details, data: recordable(data) },
    });
  }

  async #answerApproval(
    id: string,
    given: Approver & ApprovalAnswer,
    announce: (about: { task: string; capability: string; approval?: string }) => void,
  ): Promise<boolean> {
    const { tasks, backup } = this.#deps;
    const described = async () => ({ ...given, decision: await this.#decision(id, given) });
    let how = await described();
    let answered = await tasks.approve(id, how);
    if (answered.outcome === 'unknown' && (await backup?.recover(id))) {
      how = await described();
      answered = await tasks.approve(id, how);
    }
    const { outcome, ready, capability, answers } = answered;
    if (outcome === 'unknown') throw TaskNotFound(id);
    if (outcome === 'ambiguous') throw approvalAmbiguous(id, answered.open!);
    this.#commands.release(ready);
    if (outcome === 'not_waiting' && how.isByAgent === true) await this.#checkMayDecide(id, capability, how.key);
    if (outcome === 'not_waiting' && !(await backup?.answer(id, capability, how))) return false;
    announce({ task: id, capability, ...((how.key ?? APPROVAL) === APPROVAL ? {} : { approval: how.key! }) });
    const isRefusal = outcome === 'refused';
    for (const { key, text } of answers ?? []) {
      const round = roundOfApproval(key);
      if (round === undefined) continue;
      const root = (await tasks.find(id))?.root ?? splitTaskId(id).run;
      this.#commands.release(await applyAnswer(this.#deps, root, { round, text, isRefusal }));
    }
    await this.#deps.journal.flush();
    try {
      if (answers !== undefined)
        await this.#deps.history.answers(
          id,
          answers.map((answer) => ({ ...answer, isRefusal })),
        );
      else if (outcome === 'approved') await backup?.approved(id, capability);
    } catch (error) {
      throw backup !== undefined && isStoreOutage(error) ? DecisionNotSaved(id, { cause: error }) : error;
    }
    return true;
  }

  /** Throws FORBIDDEN if an agent has tried to admit an untrusted task. */
  async #checkMayDecide(id: string, capability: string, key: string | undefined): Promise<void> {
    const held = UNTRUSTED_APPROVAL + capability;
    if ((key ?? held) !== held || (await this.#deps.tasks.question(id, held)) === undefined) return;
    const command = approveCommand({ task: id, key: held });
    throw Forbidden(`Approving task '${id}'`, `it is untrusted, so a person must run '${command}'`);
  }
}
